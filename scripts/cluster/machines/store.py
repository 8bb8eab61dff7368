"""PostgreSQL with Patroni, and etcd: one node of each on each machine with servers."""

from __future__ import annotations

import contextlib
import os
import select
import subprocess
from collections.abc import Iterator

from cluster.machines.peers import Peers, placed
from cluster.machines.reloading import POLL_SECONDS
from cluster.machines.settings import MachineSettings
from cluster.patroni import NODES, Etcd, PatroniNode, PatroniTier
from cluster.postgres import roles
from cluster.waiting import until_well

SETUP_SECONDS = 300
# Machines that start together take turns at creating roles, tables and queues.
TURN = "SELECT 'mine' FROM pg_advisory_lock(hashtext('armazem-cluster'));\n"


class Voter(Etcd):
    poll_seconds = POLL_SECONDS
    start_seconds = 180
    election_milliseconds = 1000  # The loss of the leader's machine delays a failover by up to three times this.

    def __init__(self, settings: MachineSettings, number: int, peers: Peers) -> None:
        super().__init__(settings, number)
        self.peers = peers

    def has_data(self) -> bool:
        is_here = self.number == self.settings.host.number
        return bool(super().has_data()) if is_here else self.peers.has_data(self.number, "etcd")

    def protect(self, password: str) -> None:
        """A step fails if another machine has just taken the last one."""

        def problem() -> str | None:
            try:
                Etcd.protect(self, password)
            except (OSError, RuntimeError) as error:
                return str(error)
            return None

        until_well(problem, self.start_seconds, POLL_SECONDS)


class Database(PatroniNode):
    poll_seconds = POLL_SECONDS
    start_seconds = 300

    def guard_options(self) -> list[str]:
        return [*super().guard_options(), "--move-etcd-leader"]


class Store(PatroniTier):
    def __init__(self, settings: MachineSettings, peers: Peers) -> None:
        here, numbers = settings.host.number, range(1, NODES + 1)
        self.settings = settings
        self.etcd = [placed(Voter(settings, number, peers), number == here) for number in numbers]
        self.servers = [placed(Database(settings, number, self), number == here) for number in numbers]
        self.components = [part for part in (*self.etcd, *self.servers) if part.number == here]

    @property
    def own(self) -> PatroniNode:
        return self.servers[self.settings.host.number - 1]

    def primary(self) -> PatroniNode | None:
        """Asks its own node first, which needs no link."""
        nodes = sorted(self.servers, key=lambda node: node not in self.components)
        return next((node for node in nodes if node.is_primary()), None)

    def url(self, through: int | None = None) -> str:
        return str(super().url(through or self.require_primary().port))

    def require_primary(self) -> PatroniNode:
        if primary := self.primary():
            return primary
        raise RuntimeError("no node of PostgreSQL is the primary; see armazem-cluster status.")

    def form(self) -> None:
        self.update()
        if not self.settings.is_complete():
            self.require_primary().sql(TURN + roles(self.settings))

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        """No other machine is in this block at the same time."""
        command, environment = self.require_primary().psql()
        with subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            bufsize=0,
        ) as psql:
            assert psql.stdin and psql.stdout
            try:
                psql.stdin.write(TURN.encode())
                answered = select.select([psql.stdout], [], [], SETUP_SECONDS)[0]
                said = os.read(psql.stdout.fileno(), 1000).decode(errors="replace").strip() if answered else ""
                if said != "mine":
                    raise RuntimeError(f"psql: {said or f'another machine has been migrating for {SETUP_SECONDS} s'}")
                yield
            finally:
                psql.kill()
