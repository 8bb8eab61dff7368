"""Workers of five libraries live through each kind of failover, with only the address set and without restarts.

Each library has a busy worker and an idle one, in different databases.
The manual names the one exception: RQ exits if its connection breaks during a command, as it does on Redis.
"""

import contextlib
import itertools
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

import toolchains
from endpoint import Endpoint
from support.cluster_view import ClusterView
from support.resp import RespConnection
from support.wait import until

LIBRARIES = {
    "sidekiq": lambda: toolchains.sidekiq("plain.rb"),
    "bullmq": lambda: toolchains.node_jobs("plain.mjs", least=18),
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
        self._endpoint, self._program = replace(endpoint, database=DATABASES[state]), LIBRARIES[library]()
        self._done, self._log = folder / self.name, folder / f"{self.name}.log"
        self._done.touch()
        self.hold = self._done.with_suffix(".hold")  # No job ends while this file exists.
        self._added: list[int] = []
        self._start()

    def _start(self) -> None:
        variables = {**self._endpoint.environment, "DONE_FILE": str(self._done), "JOB_SECONDS": str(JOB_SECONDS)}
        with self._log.open("w") as log:
            command = [*self._program, "work"]
            self._process = subprocess.Popen(command, env=variables, stdout=log, stderr=log, start_new_session=True)

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()

    def restart_if_rq_was_cut_off(self) -> None:
        last_words = self._log.read_text().partition("found an unhandled exception, quitting")[2]
        if self.library == "rq" and "redis.exceptions.ConnectionError" in last_words:
            print("RQ has exited, because an API was killed during one of its commands")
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
    with RespConnection((endpoint.host, endpoint.port)) as redis:
        for database in range(max(DATABASES.values()) + 2):
            redis("SELECT", database)
            values += redis.pipeline([("HVALS", key) for key in redis("KEYS", "*")])
    return set(map(int, re.findall(r"\b777\d{6}\b", repr(values))))


def lose_primary(view: ClusterView, how: str) -> None:
    sql = view.cluster.tiers["sql"]
    before = sql.primary()
    view.away([before.name], how)
    until(lambda: sql.primary() not in (None, before), SECONDS, "a new primary", every=0.5)


def kill_each_api(view: ClusterView) -> None:
    for name in "api-1", "api-2":
        view.cluster.kill(name)
        view.cluster.start(name)


FAULTS = {
    "switchover": ClusterView.switch_over,
    "killed-primary": lambda view: lose_primary(view, "stopped"),
    "frozen-primary": lambda view: lose_primary(view, "paused"),
    "killed-api": kill_each_api,
    "rolling-upgrade": lambda view: view.cluster.restart_rolling(),
}


@pytest.fixture
def endpoint(cluster: ClusterView) -> Endpoint:
    cluster.heal()
    return Endpoint("127.0.0.1", cluster.cluster.settings.choices.redis_port)


@pytest.fixture
def workers(endpoint: Endpoint, tmp_path: Path) -> Iterator[list[Worker]]:
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(contextlib.closing(Worker(library, state, endpoint, tmp_path)))
            for library, state in itertools.product(LIBRARIES, DATABASES)
        ]


@pytest.mark.parametrize("fault", FAULTS)
def test_through(cluster: ClusterView, endpoint: Endpoint, workers: list[Worker], fault: str) -> None:
    with ThreadPoolExecutor(len(workers)) as pool:
        list(pool.map(Worker.do_new_job, workers))
        make_busy([worker for worker in workers if worker.state == "busy"], pool)
        FAULTS[fault](cluster)
        assert endpoint.run("redis-cli", "-p", str(endpoint.port), "SET", "up", "1") == "OK\n"
        if fault == "killed-api":
            for worker in workers:
                worker.restart_if_rq_was_cut_off()
        list(pool.map(Worker.do_new_job, workers))

    def nothing_is_missing() -> bool:
        undone = {worker.name: worker.undone() for worker in workers}
        stored = stored_jobs(endpoint)
        print(undone)
        return all(len(jobs) < BACKLOG // 10 and jobs <= stored for jobs in undone.values())

    until(nothing_is_missing, SECONDS / 2, "every job is done, or waits for its library to repeat it", every=2)
