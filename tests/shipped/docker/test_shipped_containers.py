"""The README's container and the cluster of Compose pass the shared test."""

from docker_engine import docker
from docker_stack import Stack
from readme_container import Reader
from support.artifacts import Running, prove


def log_of(*containers: str) -> str:
    logs = [docker("logs", container) for container in containers]
    return "".join(log.stdout + log.stderr for log in logs)


def test_the_image(reader: Reader) -> None:
    running = Running(reader.port, reader.redis_port, reader.start())

    def kill_and_restart() -> Running:
        docker("kill", reader.name)
        docker("start", reader.name)
        reader.wait_until_healthy()
        return running

    prove(running, kill_and_restart, lambda: log_of(reader.name))


def test_the_cluster(stack: Stack) -> None:
    running = Running(stack.port, stack.redis_port)

    def kill_and_restart() -> Running:
        stack.crash("api")
        stack.wait_until_healthy()
        return running

    prove(running, kill_and_restart, lambda: log_of(*(one["id"] for one in stack.containers("api"))))
