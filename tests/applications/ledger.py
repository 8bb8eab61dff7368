"""A producer and a worker of a job library, which note the number of each job in a file."""

import contextlib
import functools
import os
import signal
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

from applications import toolchains
from applications.endpoint import Endpoint
from support.wait import SCALE, until

# Before it is done, a job may fail once, wait for its time, add a successor, or outlast the shutdown of Sidekiq.
PLANS = ("plain", "retry", "schedule", "chain", "slow")
SILENCE_SECONDS = 120  # Longer than a failover, or than the lease of a dead API's hand-over records.
LIBRARIES: dict[str, Callable[[], list[str | Path]]] = {
    "sidekiq": lambda: toolchains.sidekiq("ledger.rb"),
    "bullmq": lambda: toolchains.node_jobs("ledger.mjs"),
    "celery": lambda: toolchains.python_jobs("celery_ledger.py"),
}
# The last three know only the plans "plain" and "retry".
ALL_LIBRARIES = LIBRARIES | {
    name: functools.partial(toolchains.python_jobs, f"{name}_ledger.py") for name in ("huey", "rq", "dramatiq")
}


class Numbers:
    """A file to which other processes append numbers, one on each line."""

    def __init__(self, path: Path) -> None:
        path.touch()
        self.path = path
        self._offset = 0
        self._counts: Counter[int] = Counter()

    def counts(self) -> Counter[int]:
        with self.path.open("rb") as file:
            file.seek(self._offset)
            lines, end, _ = file.read().rpartition(b"\n")
        self._offset += len(lines + end)
        self._counts.update(map(int, lines.split()))
        return self._counts

    def __len__(self) -> int:
        return len(self.counts())


class Application:
    """A producer, which adds a job for each number on its input until that is acknowledged, and a worker."""

    def __init__(
        self, library: str, endpoint: Endpoint, folder: Path, stack: contextlib.ExitStack, **variables: str
    ) -> None:
        self.library = library
        self.added, self.done = (Numbers(folder / f"{library}-{name}") for name in ("added", "done"))
        self._log = folder / f"{library}.log"
        files = {"ADDED_FILE": str(self.added.path), "DONE_FILE": str(self.done.path)}
        self._environment = {**endpoint.environment, **files, **variables}
        self._stack = stack
        self.producer, self.worker = self._start("produce"), self._start("work")

    def _start(self, role: str) -> subprocess.Popen[bytes]:
        command = [*ALL_LIBRARIES[self.library](), role]
        with self._log.open("a") as log:
            process = subprocess.Popen(
                command,
                bufsize=0,
                env=self._environment,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                process_group=0,
            )
        self._stack.enter_context(process)
        self._stack.callback(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGKILL))
        return process

    def restart_worker(self) -> None:
        self.worker.terminate()
        self.worker.wait(SILENCE_SECONDS * SCALE)
        self.worker = self._start("work")

    def order(self, numbers: Iterable[int], plan: str = "plain") -> None:
        assert self.producer.stdin is not None
        self.producer.stdin.write("".join(f"{number} {plan}\n" for number in numbers).encode())

    def await_count(self, numbers: Numbers, count: int, seconds: float = SILENCE_SECONDS) -> None:
        """Fails if the numbers stand still for that long."""
        while (before := len(numbers)) < count:
            what = f"{numbers.path.name} grows from {before} to {count}; see {self._log}"
            until(lambda: self._runs() and len(numbers) > before, seconds, what, every=0.005)

    def _runs(self) -> bool:
        assert all(process.poll() is None for process in (self.producer, self.worker)), self._log.read_text()[-4000:]
        return True

    def missing(self) -> set[int]:
        return self.added.counts().keys() - self.done.counts().keys()
