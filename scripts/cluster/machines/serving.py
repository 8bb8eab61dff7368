"""What every machine has: NGINX, HAProxy, an API and a worker.

Both proxies use their own machine's API, so the loss of another machine costs their clients no request. The APIs of the
other machines with servers are used while it is unavailable.
"""

from __future__ import annotations

import os
import pwd
from collections.abc import Iterator
from pathlib import Path

from cluster.armazem import Migrate, Process, binary
from cluster.component import Component, Tier
from cluster.front import bracketed
from cluster.haproxy import HAProxy
from cluster.machines.brokers import Brokers
from cluster.machines.bundles import KEYS, PASSWORD
from cluster.machines.certificates import openssl
from cluster.machines.hosts import THREADS_MAX
from cluster.machines.reloading import POLL_SECONDS, ReloadedHAProxy
from cluster.machines.settings import MachineSettings
from cluster.machines.store import SETUP_SECONDS, Store
from cluster.nginx import Nginx
from cluster.ports import LOOPBACK
from cluster.postgres import disown_twins
from cluster.settings import write_private
from cluster.waiting import TimedOut, until_well

USER = "armazem"


def tier_of(part: Component, name: str) -> Tier:
    tier = Tier(part.settings, [part])
    tier.name = name
    return tier


def stand_ins(settings: MachineSettings) -> list[int]:
    return [host.number for host in settings.others if host.has_servers]


class OwnProcess(Process):
    user = USER  # type: ignore[assignment]
    start_seconds = 120
    poll_seconds = POLL_SECONDS

    def socket(self) -> None:
        """Its user may not write to NGINX's folder."""

    def peers(self) -> Iterator[str]:
        for kind in "api", "worker":
            for host in self.settings.bundle.hosts:
                yield f"{kind}-{host.number}=http://{LOOPBACK}:{self.settings.ports.of(kind, host.number)}"

    def threads(self) -> int:
        return min(THREADS_MAX[self.verb], max(1, len(os.sched_getaffinity(0)) // 2))

    def credentials(self) -> dict[str, str]:
        """The files of the bundle that this process needs, by their settings."""
        files = {"keys": KEYS, "redis_password_file": PASSWORD} if self.verb == "serve" else {}
        return {setting: name for setting, name in files.items() if name in self.settings.bundle.files}

    def chosen(self) -> dict[str, str]:
        return super().chosen() | {setting: str(self.home / name) for setting, name in self.credentials().items()}

    def read_once(self) -> dict[Path, str]:
        names = [name for name in self.credentials().values() if name != KEYS]
        return {self.home / name: self.settings.bundle.files[name] for name in names}

    def write_keys(self) -> None:
        """A running API loads them at once."""
        if KEYS in self.credentials().values():
            owner = pwd.getpwnam(USER)
            write_private(self.home / KEYS, self.settings.bundle.files[KEYS], (owner.pw_uid, owner.pw_gid))

    def prepare(self) -> None:
        self.write_keys()
        super().prepare()

    def note(self) -> str:
        return "ok, but not the installed program: armazem-cluster restart" if self.has_other_program() else "ok"


class Entrance(Nginx):
    poll_seconds = POLL_SECONDS
    incidental = ""

    def __init__(self, settings: MachineSettings) -> None:
        others = [settings.ports.of("api", number) for number in stand_ins(settings)]
        super().__init__(settings, [settings.ports.of("api", settings.host.number), *others])
        self.backups = set(others)
        self.uses_sockets = False

    def reload(self) -> None:
        """A running NGINX cannot change between one address and all."""
        if f"listen {bracketed(self.settings.front.listen)}:" in (self.home / "nginx.conf").read_text():
            self.send_nothing_to()
        else:
            self.stop()
            self.launch()

    def note(self) -> str:
        if not self.settings.front.tls:
            return "ok, without TLS"
        end = openssl("x509", "-in", self.home / "front.pem", "-noout", "-enddate", "-dateopt", "iso_8601").stdout
        return f"ok, certificate valid until {end.removeprefix('notAfter=')[:10]}"


class Balancer(ReloadedHAProxy, HAProxy):
    def command(self) -> list[str]:
        return [*super().command(), "-W"]

    def broker_server(self, number: int) -> str:
        """A connection to the machine's own broker survives the loss of another machine. A new one cannot publish
        until the brokers have given that machine up, after 10 s. So the clients return as soon as their broker does."""
        host = self.settings.host
        role = " on-marked-up shutdown-backup-sessions" if number == host.number else " backup"
        return f"{super().broker_server(number)}{role * host.has_servers}"

    def api_servers(self) -> list[str]:
        others = [f"{self.api_server(number)} backup inter 3s downinter 3s" for number in stand_ins(self.settings)]
        return [self.api_server(self.settings.host.number), *others]

    def problem(self) -> str | None:
        """The API must start even if the broker or the store is unavailable."""
        try:
            self.servers()
        except OSError as error:
            return f"port {self.stats_port}: {error}"
        return None


class MigrateOnce(Migrate):
    """Only for a new program or new settings, so that an API can start while a tier is down. Machines without servers
    lack the passwords for it."""

    def __init__(self, settings: MachineSettings, store: Store, brokers: Brokers) -> None:
        super().__init__(settings, store)
        self.brokers = brokers
        self.done = settings.data / "migrated"

    def store_url(self) -> str:
        """HAProxy's address stays the same through a failover, and so the file does."""
        return self.sql.url(self.settings.ports.of("haproxy-sql"))

    def run(self) -> None:
        program = os.stat(binary())
        state = f"{program.st_size} {program.st_mtime_ns} {self.settings.choices.values.get('queue-partitions')}"
        if not self.settings.host.has_servers or (self.done.exists() and self.done.read_text() == state):
            return
        try:
            until_well(self.brokers.unfit_for_queues, SETUP_SECONDS, POLL_SECONDS)
        except TimedOut as late:
            raise RuntimeError(f"armazem migrate: {late}") from None
        with self.sql.turn():
            super().run()
            disown_twins(self.sql.require_primary().sql)  # Other machines may have left the twins already.
        write_private(self.done, state)
