"""The operator's commands, for every way to run a cluster.

`System` is what they need. native.py implements it for processes, machines/day_two.py for several machines, and
containers/system.py for containers.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any, Protocol

from cluster import backup, dumps, redundancy
from cluster.archive import restoring
from cluster.archive.tool import PastState, Tool
from cluster.password_change import PasswordChange
from cluster.redundancy import Risk
from cluster.settings import DataDirectory

say = partial(print, flush=True)


class System(Protocol):
    """A method that cannot do its work raises RuntimeError or ValueError, with the remedy."""

    status_command: str
    workers_remedy: str  # It tells the operator how to start the workers.
    folder: DataDirectory
    has_patroni: bool

    def print_health(self) -> Mapping[str, bool]:
        """Prints each component, and returns whether it is healthy."""

    def failover_risks(self, health: Mapping[str, bool]) -> list[Risk]:
        """These may pass within seconds, so the status can ask again."""

    def lasting_risks(self) -> list[Risk]:
        """These need the operator, such as an outdated configuration."""

    def reader(self) -> dumps.Server:
        """Returns a server for its programs. It need not run, but the store must be PostgreSQL."""

    def primary(self) -> dumps.Server:
        """Waits through a failover."""

    def archiving_primary(self) -> dumps.Server | None:
        """Returns the primary, if one runs that could send writes to the archive."""

    def nodes(self) -> Mapping[str, dumps.Server]: ...

    def archive(self) -> Tool: ...

    def ask_broker(self, method: str, path: str, body: object = None) -> Any:
        """See backup.AskBroker."""

    def evaluate_on_broker(self, erlang: str) -> None:
        """The text has a secret, so no command line may show it."""

    def ask_etcd(self, path: str, body: dict[str, Any]) -> Any: ...

    def use_passwords(self, change: PasswordChange) -> None:
        """Gives this machine's running processes the logins of the step that is recorded, while it keeps serving."""

    def running(self) -> set[str]:
        """Returns which of "api" and "worker" have a running process."""

    def migration(self, primary: Any) -> backup.Migration: ...

    def restoring(self, with_queue: bool) -> AbstractContextManager[object]:
        """In the block, the store runs, the queue too if it is wanted, and no other restore does."""

    def stop_apis(self) -> None:
        """Raises backup.StillServing if that is the operator's task, and is not done."""

    def start_workers(self) -> None: ...

    def stop_workers(self) -> None: ...

    def swapping(self) -> AbstractContextManager[object]:
        """No process runs. In the block, the cache is empty, and nothing else uses the database."""


def print_status(system: System) -> int:
    """Returns the exit code."""
    health = system.print_health()
    return redundancy.report(partial(system.failover_risks, health), health, system.lasting_risks())


def back_up(system: System, file: Path) -> None:
    system.reader()
    dumps.require_new(file)
    system.primary()
    running, queued = system.running(), partial(backup.counts_of, system.ask_broker)
    if not running:
        raise RuntimeError(f"{backup.NO_WORKER}; {system.workers_remedy}.")
    if "api" not in running:
        backup.wait_for_empty_queue(queued, say, system.status_command)
    backup.write_backup(queued, system.primary, system.nodes(), file, say)


def back_up_from_archive(system: System, at: float | None, file: Path) -> None:
    restoring.write_backup(system.archive(), at, system.archiving_primary(), system.reader(), file)


def restore(system: System, file: Path, past: PastState | None = None) -> None:
    """The caller has checked the file, and has the whole system started afterwards."""
    with system.restoring(with_queue=past is not None):
        server = system.primary()
        if not restoring.confirm(server, file, past):
            return
        say(f"Loading {past or file} into a second database …")
        backup.fill_staging(server, system.migration(server), file, past)
        say("It is whole. Stopping the APIs, the workers and the cache …")
        # Watches end with their API. When they resume, the change log tells whether they have seen undone changes.
        steps = system.ask_broker, system.start_workers, system.stop_workers
        with backup.without_processes(*steps, say, past, system.stop_apis), system.swapping():
            backup.swap_in(system.primary(), say, past)
