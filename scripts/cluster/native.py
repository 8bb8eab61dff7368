"""A cluster of processes on this machine, as a commands.System."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any

from cluster import backup, status
from cluster.archive.tool import Tool
from cluster.cluster import SERVERS, Cluster
from cluster.commands import say
from cluster.dumps import Server
from cluster.password_change import PasswordChange
from cluster.patroni import Etcd
from cluster.postgres import Postgres
from cluster.rabbitmq import RabbitMQ
from cluster.redundancy import Risk
from cluster.waiting import until_well

HEALTH_SECONDS = 60


class Processes:
    status_command = "./start.sh --cluster --status"
    workers_remedy = "start the workers with --only worker"

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.folder = cluster.settings
        self.has_patroni = cluster.settings.choices.sql == "patroni"

    def print_health(self) -> Mapping[str, bool]:
        rows = status.table_of(self.cluster.select([]))
        status.print_table(rows)
        status.print_conditions(self.cluster.settings.choices.sql)
        return dict(status.health_in(rows))

    def failover_risks(self, health: Mapping[str, bool]) -> list[Risk]:
        return list(self.cluster.all_risks(health.get))

    def lasting_risks(self) -> list[Risk]:
        return [*status.outdated(self.cluster), *status.dead_letters(self.cluster)]

    def reader(self) -> Server:
        return next(part for part in backup.store_of(self.cluster).components if isinstance(part, Postgres))

    def primary(self) -> Server:
        return backup.primary(self.cluster)

    def archiving_primary(self) -> Server | None:
        return self.cluster.patroni_primary() or None

    def nodes(self) -> Mapping[str, Server]:
        return backup.nodes_of(self.cluster)

    def archive(self) -> Tool:
        return Tool(self.cluster.settings.data, self.cluster.settings.archive())

    def ask_broker(self, method: str, path: str, body: object = None) -> Any:
        return backup.ask_broker(self.cluster, method, path, body)

    def evaluate_on_broker(self, erlang: str) -> None:
        next(part for part in self.cluster.select([]) if isinstance(part, RabbitMQ)).control("eval", given=erlang)

    def ask_etcd(self, path: str, body: dict[str, Any]) -> Any:
        return next(part for part in self.cluster.select([]) if isinstance(part, Etcd)).client().ask(path, body)

    def use_passwords(self, change: PasswordChange) -> None:
        for server in self.cluster.select(SERVERS[0]):
            if server.running():
                server.use_passwords(change)
        self.restart_outdated_processes()

    def restart_outdated_processes(self) -> None:
        until_well(self.cluster.unhealthy, HEALTH_SECONDS, every=1)  # The standbys connect again.
        self.cluster.apply_settings(lambda *_: None, say)

    def running(self) -> set[str]:
        return {
            part.kind for part in (*self.cluster.select(["api", "worker"]), *self.cluster.surplus()) if part.running()
        }

    def migration(self, primary: Postgres) -> backup.Migration:
        return backup.migration_of(self.cluster, primary)

    @contextlib.contextmanager
    def restoring(self, with_queue: bool) -> Iterator[None]:
        with self.cluster.locked():
            self.cluster.start("sql", *["rabbitmq"] * with_queue)
            yield

    def stop_apis(self) -> None:
        self.cluster.stop("api", say=say)

    def start_workers(self) -> None:
        self.cluster.start("redis", "haproxy", "worker")

    def stop_workers(self) -> None:
        self.cluster.stop("worker", say=say)

    @contextlib.contextmanager
    def swapping(self) -> Iterator[None]:
        self.cluster.stop("redis", say=say)  # It keeps nothing on disk, and returns empty.
        yield
