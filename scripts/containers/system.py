"""The containers, as a commands.System."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
from collections.abc import Iterator, Mapping
from typing import Any

from cluster import backup, page_risks, rabbitmq, redis, redundancy, spare_standby
from cluster.archive import state as archive_state
from cluster.armazem import write_config
from cluster.dumps import Server
from cluster.password_change import PasswordChange
from cluster.status import print_conditions
from containers import outdated, render, renewal, store, tools
from containers.archive import Tool, running_store
from containers.compose import Compose, docker
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, PATRONI, RABBITMQ, REDIS, STORES, Deployment
from containers.starting import bring_up
from first_start.state import FirstStart

# It runs in the container of a node, with that node's login. The host cannot reach etcd.
ASK_ETCD = """import json, pathlib, sys; from guard.node import Node
print(json.dumps(Node(pathlib.Path("patroni.yml"), sys.argv[1]).own_etcd.ask(*json.load(sys.stdin))))"""
# Patroni reads its file again, and start-node.sh starts a new guard.
RELOAD_NODE = """for process in /proc/[0-9]*; do case $(tr '\\0' ' ' <$process/cmdline) in
  "python3 patroni_node.py "*) kill -HUP ${process#/proc/} ;; "python3 -B -m guard "*) kill ${process#/proc/} ;;
esac; done"""


def ask_doctor(deployment: Deployment) -> list[redundancy.Risk]:
    """With the settings of the APIs, but in its own container, because no API may be running."""
    mounts = {deployment.data / "config/api": "/etc/armazem", deployment.data / "cockroach/ca": "/etc/cockroach"}
    armazem = [*tools.command(deployment, "ARMAZEM_IMAGE", mounts=mounts), "armazem"]
    single = deployment.choices.store == "postgres"
    return redundancy.ask_doctor(armazem, "--config", "/etc/armazem/armazem.toml", single_store=single)


def problem_of(container: Container | None) -> str | None:
    if container is None:
        return "no container"
    if container["state"] != "running":
        return f"{container['state']}; see docker logs {container['name']}"
    if container["health"] not in ("healthy", None):
        return f"{container['health']}; see docker logs {container['name']}"
    return None


def problems_of(deployment: Deployment, containers: list[Container]) -> dict[str, str | None]:
    """For each part that should be running. The containers of a scaled service are numbered."""
    scaled = {"api": deployment.choices.apis, "worker": deployment.choices.workers}
    problems = {}
    for service in deployment.services():
        if service in ONE_SHOTS:
            continue
        found = sorted((one for one in containers if one["service"] == service), key=lambda one: one["name"])
        for at in range(max(len(found), scaled.get(service, 1))):
            name = f"{service}-{at + 1}" if service in scaled else service
            problems[name] = problem_of(found[at] if at < len(found) else None)
    return problems


class Containers:
    status_command = store.STATUS_COMMAND
    workers_remedy = "start the system first"

    def __init__(self, deployment: Deployment) -> None:
        self.deployment = self.folder = deployment
        self.has_patroni = deployment.choices.store == "patroni"
        self.composer = Compose(deployment.variables())

    def running_services(self) -> set[str]:
        return {one["service"] for one in self.composer.containers() if one["state"] == "running"}

    def print_health(self) -> Mapping[str, bool]:
        if not self.running_services():
            raise RuntimeError("no container is running; ./start.sh --docker starts them")
        problems = problems_of(self.deployment, self.composer.containers())
        print(f"{'component':<14} health")
        for name, problem in problems.items():
            print(f"{name:<14} {problem or 'ok'}")
        unwell = [name for name, problem in problems.items() if problem]
        names = f"; not: {', '.join(unwell)}" * bool(unwell)
        print(f"{len(problems) - len(unwell)} of {len(problems)} are healthy{names}", flush=True)
        print_conditions(self.deployment.choices.store)
        return {name: not problem for name, problem in problems.items()}

    def failover_risks(self, health: Mapping[str, bool]) -> list[redundancy.Risk]:
        nodes = {name: node for name, node in self.nodes().items() if health.get(name)}
        of_archive = archive_state.risks(nodes, self.deployment.choices.values)
        return ask_doctor(self.deployment) + spare_standby.risks(nodes) + page_risks.risks(nodes) + of_archive

    def lasting_risks(self) -> list[redundancy.Risk]:
        return outdated.risks(self.deployment, self.composer.containers()) + backup.dead_letter_risks(self.ask_broker)

    def reader(self) -> Server:
        store.require_postgres(self.deployment)
        return store.Store(self.deployment)

    def primary(self) -> Server:
        if not self.running_services() & {"postgres", *PATRONI}:
            raise RuntimeError("PostgreSQL is not running; start the system first.")
        return store.Store(self.deployment).wait_for_primary()

    def archiving_primary(self) -> Server | None:
        return running_store(self.deployment)

    def nodes(self) -> Mapping[str, Server]:
        return store.nodes_of(self.deployment)

    def archive(self) -> Tool:
        return Tool(self.deployment)

    def ask_broker(self, method: str, path: str, body: object = None) -> Any:
        """It asks at the published port of RabbitMQ's console."""
        return rabbitmq.ask_management(self.deployment.choices.rabbitmq_console, self.folder, method, path, body, 10)

    def inside(self, service: str, *command: str, given: str = "") -> str:
        container = next(one["id"] for one in self.composer.containers() if one["service"] == service)
        return str(docker("exec", "--interactive", "--workdir=/etc/armazem", container, *command, given=given))

    def evaluate_on_broker(self, erlang: str) -> None:
        self.inside(RABBITMQ[0], "rabbitmqctl", "eval", given=erlang)

    def ask_etcd(self, path: str, body: dict[str, Any]) -> Any:
        command = "python3", "-Bc", ASK_ETCD, f"{self.deployment.address(181)}:2379"
        return json.loads(self.inside(PATRONI[0], *command, given=json.dumps([path, body])))

    def use_passwords(self, change: PasswordChange) -> None:
        """The servers take the new files at once, so only APIs and workers are noted as outdated."""
        processes = [one for one in self.composer.containers() if one["service"] in outdated.PROCESSES]
        outdated.amend(
            self.deployment, outdated.of_runs(self.deployment, processes, outdated.of_files(self.deployment))
        )
        render.render(self.deployment)
        commands = [["AUTH", "operator", change.secret("redis-operator")], *redis.password_commands(change)]
        for name in REDIS:
            said = self.inside(name, "redis-cli", given="".join(f"{' '.join(words)}\n" for words in commands))
            if len(said.split()) != len(commands) or not all(word == "OK" or word.isdigit() for word in said.split()):
                raise RuntimeError(f"{name} has not taken its passwords: {said.strip()}")
        for name in PATRONI * self.has_patroni:
            self.inside(name, "sh", "-c", RELOAD_NODE)
        renewal.apply(self.deployment, self.composer)

    def running(self) -> set[str]:
        return self.running_services() & {"api", "worker"}

    def migration(self, primary: Server) -> backup.Migration:
        config = self.deployment.directory("config") / "restore.toml"
        write_config(config, store=render.store_url(self.deployment, backup.STAGING))
        os.chown(config, *self.deployment.user(), follow_symlinks=False)
        command = tools.command(self.deployment, "ARMAZEM_IMAGE", mounts={config: "/run/armazem.toml"})
        return [*command, "armazem", "migrate", "--config", "/run/armazem.toml"], dict(os.environ)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        with open(self.deployment.data / "restore.lock", "w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                other = f"another restore of {self.deployment.data}, or a change of its passwords,"
                raise RuntimeError(f"{other} is under way; wait for its end.") from None
            yield

    @contextlib.contextmanager
    def restoring(self, with_queue: bool) -> Iterator[None]:
        """Starts only what it needs, because the data that is replaced may keep the other parts from starting."""
        with self.locked():
            services = [*STORES[self.deployment.choices.store], "haproxy", *RABBITMQ * with_queue]
            bring_up(self.deployment, self.composer, services, services)
            yield

    def stop_apis(self) -> None:
        self.composer.run("stop", "api", quiet=True)

    def start_workers(self) -> None:
        self.composer.run("up", "-d", "--no-recreate", "worker", quiet=True)

    def stop_workers(self) -> None:
        self.composer.run("stop", "worker", quiet=True)

    @contextlib.contextmanager
    def swapping(self) -> Iterator[None]:
        self.composer.run("stop", *REDIS, quiet=True)  # It keeps nothing on disk, and returns empty.
        if (first := FirstStart(self.deployment.data)).needs_check():
            first.stores_writes()
        yield
