"""Workers of job libraries that have only their address set, and the jobs that were given to them."""

import contextlib
import itertools
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import toolchains
from endpoint import Endpoint
from support.wait import until

LIBRARIES = {
    "sidekiq": lambda: toolchains.sidekiq("plain.rb"),
    "bullmq": lambda: toolchains.node_jobs("plain.mjs"),
    "celery": lambda: toolchains.python_jobs("celery_plain.py"),
    "rq": lambda: toolchains.python_jobs("rq_plain.py"),
    "dramatiq": lambda: toolchains.python_jobs("dramatiq_plain.py"),
}
JOB_SECONDS = 0.2
BACKLOG = 100
DATABASES = {"busy": 0, "idle": 2}  # Celery takes the next one.
SECONDS = 180
NUMBERS = itertools.count(777_000_000)  # They can be told from all other text in the store.


class Worker:
    def __init__(self, library: str, state: str, endpoint: Endpoint, folder: Path) -> None:
        self.library, self.state, self.name = library, state, f"{state}-{library}"
        self._endpoint = replace(endpoint, database=endpoint.database + DATABASES[state])
        self._program = LIBRARIES[library]()
        self._done, self._log = folder / self.name, folder / f"{self.name}.log"
        self._done.touch()
        self.hold = self._done.with_suffix(".hold")  # No job ends while this file exists.
        self._added: list[int] = []
        self._start()

    def _start(self) -> None:
        variables = {**self._endpoint.environment, "DONE_FILE": str(self._done), "JOB_SECONDS": str(JOB_SECONDS)}
        with self._log.open("w") as log:
            command = [*self._program, "work"]
            # Linux shares the processor among sessions, so workers with their own would starve the servers.
            self._process = subprocess.Popen(command, env=variables, stdout=log, stderr=log, process_group=0)

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()

    def restart_if_rq_was_cut_off(self) -> None:
        last_words = self._log.read_text().partition("found an unhandled exception, quitting")[2]
        if self.library == "rq" and "redis.exceptions.ConnectionError" in last_words:
            print("RQ has exited, because an API has ended during one of its commands")
            self.close()
            self._start()

    def _restart_if_celery_has_missed_the_end_of_a_job(self) -> None:
        """It then answers through the server that the job still runs (docs/use/job-queues.md)."""
        is_stalled = time.time() - self._done.stat().st_mtime > SECONDS / 3 and "Couldn't ack" in self._log.read_text()
        if is_stalled and self._endpoint.run(*self._program, "running").strip() == "1":
            print("Celery has missed the end of a job, because an acknowledgement was cut off")
            self.close()
            self._start()

    def add(self, count: int) -> int:
        """Returns the job that is added last."""
        numbers = list(itertools.islice(NUMBERS, count))
        self._endpoint.run(*self._program, "0", *map(str, numbers))
        self._added += numbers
        return numbers[0]

    def undone(self) -> set[int]:
        assert self._process.poll() is None, f"{self.name} has ended:\n{self._log.read_text()[-3000:]}"
        return set(self._added) - set(map(int, self._done.read_text().split()))

    def do_new_job(self) -> None:
        number = self.add(1)
        if self.library == "celery":
            with contextlib.suppress(AssertionError):
                until(lambda: number not in self.undone(), SECONDS / 2, "a new job", every=0.2)
            self._restart_if_celery_has_missed_the_end_of_a_job()
        until(lambda: number not in self.undone(), SECONDS, f"a new job of {self.name}; see {self._log}", every=0.2)


def make_busy(workers: list[Worker], pool: ThreadPoolExecutor) -> None:
    """The jobs are held meanwhile. Otherwise one library could finish its backlog before another has got its own."""
    for worker in workers:
        worker.hold.touch()
    list(pool.map(lambda worker: worker.add(BACKLOG), workers))
    assert all(len(worker.undone()) >= BACKLOG - 1 for worker in workers)
    for worker in workers:
        worker.hold.unlink()


def stored_jobs(endpoint: Endpoint) -> set[int]:
    """A job whose delivery has failed stays in a hash until its library repeats it, which takes Celery an hour."""
    values = []
    with endpoint.connect() as redis:
        for database in range(max(DATABASES.values()) + 2):
            redis("SELECT", endpoint.database + database)
            values += redis.pipeline([("HVALS", key) for key in redis("KEYS", "*")])
    return set(map(int, re.findall(r"\b777\d{6}\b", repr(values))))


def assert_no_job_is_lost(workers: list[Worker], endpoint: Endpoint) -> None:
    def nothing_is_missing() -> bool:
        undone = {worker.name: worker.undone() for worker in workers}
        stored = stored_jobs(endpoint)
        print(undone)
        return all(len(jobs) < BACKLOG // 10 and jobs <= stored for jobs in undone.values())

    until(nothing_is_missing, SECONDS / 2, "every job is done, or waits for its library to repeat it", every=2)
