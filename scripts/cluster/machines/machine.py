"""One machine's part of the cluster: a `Cluster` whose components are those that run here."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from pathlib import Path

from cluster import redundancy
from cluster.archive.tool import Tool
from cluster.armazem import Process
from cluster.cluster import PROCESSES, Cluster, StartFailed
from cluster.component import ComponentFailed, Tier
from cluster.machines import password_turns
from cluster.machines.brokers import Brokers
from cluster.machines.cache import Cache
from cluster.machines.floating_address import FloatingAddress
from cluster.machines.link import Link
from cluster.machines.peers import Facts, Peers
from cluster.machines.serving import Balancer, Entrance, MigrateOnce, OwnProcess, stand_ins, tier_of
from cluster.machines.settings import MachineSettings
from cluster.machines.store import Store

Notify = Callable[..., None]
SERVER_TIERS = ("rabbitmq", "redis", "sql")
# An API serves without one of the tiers, but a worker is only ready with broker and store. So it comes last.
AFTER_THE_SERVERS = (("haproxy", "api", "nginx"), ("address",), ("worker",))
# After this time, the others start even if a server is not healthy yet. A standby may need minutes to catch up.
HEAD_START_SECONDS = 20
CONTINUE = "If that cluster is lost, start three empty machines, and run on one: armazem-cluster restore --at now"


def failures_of(step: Callable[[], None]) -> list[Exception]:
    try:
        step()
    except StartFailed as failed:
        return list(failed.failures)
    return []


class Machine(Cluster):
    settings: MachineSettings
    waves_of_processes = [*PROCESSES, ["address"]]

    def __init__(self, settings: MachineSettings) -> None:
        self.settings = settings
        self.peers = Peers(settings)
        self.brokers, self.store = Brokers(settings, self.peers), Store(settings, self.peers)
        self.cache = Cache(settings)
        self.link, self.balancer, self.entrance = Link(settings), Balancer(settings, self.store), Entrance(settings)
        self.api, self.worker = (
            OwnProcess(settings, kind, settings.host.number, self.store) for kind in ("api", "worker")
        )
        single = {"haproxy": self.balancer, "api": self.api, "worker": self.worker, "nginx": self.entrance}
        self.tiers = {
            "link": tier_of(self.link, "link"),
            "rabbitmq": self.brokers,
            "redis": self.cache,
            "sql": self.store,
        }
        self.tiers |= {name: tier_of(part, name) for name, part in single.items()}
        self.address = FloatingAddress(settings)
        self.tiers["address"] = tier_of(self.address, "address") if settings.floating_address else Tier(settings, [])
        self.migrate: MigrateOnce = MigrateOnce(settings, self.store, self.brokers)
        self._lock_holder = None
        self.components = {part.name: part for tier in self.tiers.values() for part in tier.components}

    @classmethod
    def installed(cls, data: Path) -> Machine:
        return cls(MachineSettings.installed(data))

    def store_url(self) -> str:
        return self.store.url(self.settings.ports.of("haproxy-sql"))

    def outdated(self) -> list[redundancy.Risk]:
        name = self.settings.host.name
        remedy = f"Run on {name}: armazem-cluster restart"
        risks = redundancy.of_configuration(self.differences, remedy, f"configuration of {name}")
        risks += password_turns.risks(self.settings)
        return risks + self.store.left_to_operator() + self.settings.front.risks("Make new bundles, and start them")

    def connect(self, seconds: float, say: Callable[[str], None]) -> None:
        """Every start begins here. It starts the link, and learns from the others whether this machine founds, joins or
        returns."""
        if self.settings.host.has_servers:
            self.migrate.write_settings()  # `armazem deadletters` needs them, also if no migrate runs.
        if self.link.differences():
            self.link.reload()
        self.tiers["link"].start([self.link])
        self.peers.require(seconds, say)
        servers = [host for host in self.settings.bundle.hosts if host.has_servers]
        empty = [host.name for host in servers if not self.store.etcd[host.number - 1].has_data()]
        if len(empty) > 1 and self.peers.any_complete():
            raise RuntimeError(
                f"{' and '.join(empty)} have no data, and one machine alone may lack acknowledged writes. Bring back "
                "the data of one of them, or start three empty machines and restore a backup."
            )

    def bring_up(self, wanted: set[str], notify: Notify) -> None:
        """After its first start, a machine serves even if one of its servers is slow or fails. The error comes at the
        end."""

        def start(tiers: tuple[str, ...]) -> None:
            if names := [part.name for part in self.select(tiers) if part.name in wanted]:
                self.start(*names, notify=notify)

        def renew() -> None:
            if what := self.settings.renewal():
                self.renew(notify, new_program=what == "program")
                self.settings.note_renewal()

        steps: list[Callable[[], None]] = [renew, *(partial(start, tiers) for tiers in AFTER_THE_SERVERS)]
        if not self.settings.is_complete():
            start(SERVER_TIERS)
            if not self.peers.any_complete():
                self.check_archive()  # Clients must not write to an empty cluster that waits for its restore.
            for step in steps:
                step()
            return
        with self.locked(), ThreadPoolExecutor(1) as pool:
            servers = pool.submit(failures_of, partial(start, SERVER_TIERS))
            if wait([servers], HEAD_START_SECONDS).not_done:
                steps = [step for step in steps if failures_of(step)]  # These may need this machine's servers.
            failures = servers.result()
        for step in steps:
            failures += failures_of(step)
        if failures:
            raise StartFailed(failures)

    def check_archive(self) -> None:
        if (place := self.settings.archive()).is_set:
            Tool(self.settings.data, place).require_own_or_empty(CONTINUE)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """The threads of `bring_up` share the lock."""
        with super().locked() if self._lock_holder is None else contextlib.nullcontext():
            yield

    def _rotate_logs(self) -> None:
        """The service does that."""

    def renew(self, notify: Notify, new_program: bool) -> None:
        """Gives running components the settings of a new bundle, and the installed program."""
        if self.api.running():
            self.api.write_keys()
        if not self.settings.floating_address or self.address.differences():
            self.address.stop()
        if self.settings.host.has_servers:
            self.store.own.write_archive_settings()
        try:
            # An old worker of HAProxy checks no servers, so its connections must end.
            if reconnect := self.balancer.differences():
                self.balancer.reload()
            outdated = [part for part in (self.worker, self.api) if part.differences() or reconnect or new_program]
            if new_program:
                self.migrate.done.unlink(missing_ok=True)
            if restarted := [part for part in outdated if part.running()]:
                self._run_migrate(notify)
            if self.worker in restarted:
                self._restart(self.worker, notify, print)
            if self.entrance.differences():
                self.entrance.reload()
            if self.api in restarted:
                self._restart_api(notify)
        except ComponentFailed as error:
            raise StartFailed([error]) from error

    def _restart_api(self, notify: Notify) -> None:
        others = [Process(self.settings, "api", number, self.store) for number in stand_ins(self.settings)]
        unready = [other.port for other in others if other.problem()]
        if self.entrance.running() and len(unready) < len(others):
            self.entrance.send_nothing_to(self.api.port, *unready)
        self._restart(self.api, notify, print)
        if self.entrance.running():
            self.entrance.send_nothing_to()

    def in_need(self, thoroughly: bool) -> set[str]:
        """The components for which the service should run a start."""
        names = {name for name, part in self.components.items() if not (part.running() and self.settings.is_complete())}
        if thoroughly and self.settings.host.has_servers:
            names |= {node.name for node in self.cache.components if node.should_take_over()}
            if self.brokers.own.problem():
                names.add(self.brokers.own.name)
            if not self.store.own.guard.running():
                names.add(self.store.own.name)
        if thoroughly and (self.settings.renewal() or password_turns.turn_of(self.settings)):
            names.add(self.link.name)  # Every job renews, and takes its turn.
        return names - self.settings.held()

    def facts(self) -> Facts:
        has_servers = self.settings.host.has_servers
        disk = os.statvfs(self.settings.data)
        free_bytes = disk.f_bavail * disk.f_frsize
        if has_servers:
            with contextlib.suppress(FileNotFoundError):
                free_bytes = self.store.own.free_bytes()
        return Facts(
            complete=self.settings.is_complete(),
            etcd=has_servers and self.store.etcd[self.settings.host.number - 1].has_data(),
            broker=has_servers and self.brokers.own.disk.has_data(),
            free_bytes=free_bytes,
            processes=[part.name for part in (self.api, self.worker) if part.running()],
            bundle_made_at=self.settings.bundle.made_at,
            passwords=password_turns.digest(self.settings),
            password_steps=password_turns.steps_of(self.settings),
        )
