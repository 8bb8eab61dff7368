"""Runs job libraries against a server. The programs are those of tests/applications."""

import json
import os
import socket
import sys
from functools import cache
from pathlib import Path

from lib.processes import Failed, Processes, last_json_object
from lib.redis_loads import Sample
from lib.redis_servers import RedisServer
from lib.rounds import Contestant

LOAD_COMMAND = Path(__file__).resolve().parents[2] / "tests/applications/load_command.py"
BUILD_SECONDS_MAX = 1200
RUN_SECONDS_MAX = 7200
WARM_BULLMQ = "warm BullMQ"
# The slower libraries get this part of the jobs.
LIBRARIES = {WARM_BULLMQ: 1.0, "BullMQ": 1.0, "asynq": 0.25, "Sidekiq": 0.25, "Celery": 0.05}
# Of two workers, the faster takes some jobs beyond its share. Without spare ones, the other would wait for these.
SPARE_JOBS = 1000
VERBS = {"add": "added", "finish": "finished"}


@cache
def command_of(processes: Processes, library: str) -> list[str]:
    said = processes.run("build", [sys.executable, LOAD_COMMAND, library.lower()], BUILD_SECONDS_MAX)
    return last_json_object(said)["command"]


def environment_of(port: int, queue: str) -> dict[str, str]:
    address = {"REDIS_HOST": "127.0.0.1", "REDIS_PORT": str(port), "REDIS_WORKER_PORT": str(port)}
    return {**os.environ, **address, "REDIS_PASSWORD": "", "KEY_PREFIX": queue}


@cache
def warm_client(processes: Processes) -> int:
    client = processes.start("BullMQ", [*command_of(processes, "BullMQ"), "serve"], environment_of(0, "unused"))
    client.wait_ready(lambda: '"port"' in client.log())
    return last_json_object(client.log())["port"]


def run_warm(processes: Processes, port: int, queue: str, verb: str, jobs: int) -> Sample:
    with socket.create_connection(("127.0.0.1", warm_client(processes)), RUN_SECONDS_MAX) as client:
        client.sendall(json.dumps({"verb": verb, "count": jobs, "name": queue, "address": {"port": port}}).encode())
        seconds = client.recv(100)
    if not seconds:
        raise Failed("BullMQ has ended")
    return {"per_second": jobs / float(seconds), "p99_us": 0, "requests": jobs, "invalid": None}


def run(processes: Processes, library: str, ports: list[int], queue: str, verb: str, jobs: int) -> Sample:
    """One client process for each port, each with its share of the jobs, all on the same queue."""
    if library == WARM_BULLMQ:
        return run_warm(processes, ports[0], queue, verb, jobs)
    command, share = command_of(processes, library), jobs // len(ports)
    clients = [processes.start(library, [*command, verb, share], environment_of(port, queue)) for port in ports]
    seconds = 0.0
    for client in clients:
        if (code := client.wait(RUN_SECONDS_MAX)) != 0:
            raise client.failure(f"exit code {code}")
        seconds = max(seconds, last_json_object(client.log())["seconds"])
        processes.stop(client)
    done = share * len(ports)
    return {"per_second": done / seconds, "p99_us": 0, "requests": done, "invalid": None}


def contestant(
    processes: Processes, name: str, servers: list[RedisServer], library: str, verb: str, jobs: int, queue: str = ""
) -> Contestant:
    """The servers share one store. Without `queue`, each round has its own, which `add` fills and `finish` empties."""
    ports = [server.port for server in servers]

    def measure(number: int) -> Sample:
        spare = SPARE_JOBS if verb == "add" and len(ports) > 1 else 0
        return run(processes, library, ports, queue or f"{library}-{len(ports)}-{number}", verb, jobs + spare)

    if library == WARM_BULLMQ:
        measure(-1)
    return Contestant(name, name, [group for server in servers for group in server.groups], measure)
