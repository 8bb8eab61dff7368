"""What this machine knows of the others. Each machine's service answers /facts, /status and /configuration."""

from __future__ import annotations

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypedDict, TypeVar

from cluster.component import Component
from cluster.daemon import Daemon
from cluster.guard import calls
from cluster.machines.hosts import Host
from cluster.machines.link import why_not
from cluster.machines.settings import MachineSettings
from cluster.ports import LOOPBACK
from cluster.waiting import TimedOut, until

FACTS_SECONDS = 10
Part = TypeVar("Part", bound=Component)


class Facts(TypedDict):
    complete: bool  # MachineSettings.is_complete
    etcd: bool  # has data
    broker: bool  # has data
    free_bytes: int  # on PostgreSQL's disk
    processes: list[str]  # its API and its worker, if they run
    bundle_made_at: str
    passwords: str  # a digest of those in its bundle
    password_steps: int  # how many steps towards them it has completed


def ask(host: Host, path: str, seconds: float) -> Any:
    """None if there is no answer."""
    try:
        status, answer = calls.request(f"{LOOPBACK}:{host.report_port}", "GET", path, None, "", seconds)
        return json.loads(answer) if status == 200 else None
    except (OSError, ValueError):
        return None


class Elsewhere(Daemon):
    """The process of another machine. It counts as running, so its health is asked over the link."""

    def running(self) -> int:
        return -1


def placed(part: Part, is_here: bool) -> Part:
    if not is_here:
        part.daemon = Elsewhere(part.name, part.daemon.pid_file, part.daemon.log)
    return part


class Peers:
    """The other machines with servers. Their facts are those of the last `look`, so one start sees one state."""

    def __init__(self, settings: MachineSettings) -> None:
        self.settings = settings
        self.hosts = [host for host in settings.others if host.has_servers]
        self.facts: dict[int, Facts] = {}

    def look(self) -> list[Host]:
        """Returns those that do not answer."""
        with ThreadPoolExecutor(len(self.hosts)) as pool:
            answers = list(pool.map(lambda host: ask(host, "/facts", FACTS_SECONDS), self.hosts))
        self.facts = {host.number: facts for host, facts in zip(self.hosts, answers, strict=True) if facts}
        return [host for host in self.hosts if host.number not in self.facts]

    def has_data(self, number: int, of: str) -> bool:
        """A machine that does not answer is never taken for an empty one."""
        return bool(dict(self.facts.get(number, {})).get(of, True))

    def any_complete(self) -> bool:
        return self.settings.is_complete() or any(facts["complete"] for facts in self.facts.values())

    def require(self, seconds: float, say: Callable[[str], None]) -> None:
        """A new machine needs all: only they know whether it founds a cluster or joins one. Later, one may be away."""
        spare = 1 if self.settings.is_complete() or not self.settings.host.has_servers else 0
        reasons: list[str] = []

        def enough() -> bool:
            nonlocal reasons
            now = [why_not(self.settings, host) for host in self.look()]
            for reason in now:
                if reason not in reasons:
                    say(f"  {'waiting for' if len(now) > spare else 'going on without'} {reason}")
            reasons = now
            return len(now) <= spare

        try:
            until(enough, seconds, "the other machines", every=1)
        except TimedOut:
            raise RuntimeError("\n  ".join([f"{self.settings.host.name} cannot reach", *reasons])) from None
