"""Sidekiq, BullMQ and Celery do every acknowledged job, although their server is killed again and again.

ARMAZEM_JOBS sets the number of jobs (try 100000), and ARMAZEM_CRASH_ROUNDS the kills. The producers and the workers
are never killed. They note each job's number in a file.
"""

import contextlib
import os
from collections.abc import Callable, Sequence

import pytest

from applications.ledger import LIBRARIES, SILENCE_SECONDS, Application
from endpoint import Endpoint
from killing import kill_and_restart
from support.resp import RespConnection
from support.wait import until

JOBS = int(os.environ.get("ARMAZEM_JOBS", "1200"))
KILLS = int(os.environ.get("ARMAZEM_CRASH_ROUNDS", "3"))


def work_through(application: Application, faults: Sequence[Callable[[], None]]) -> None:
    """Each fault comes while jobs are added and done."""
    share = JOBS // len(faults)
    for turn, fault in enumerate(faults):
        first = turn * share
        application.await_count(application.done, first // 2)
        done_before = len(application.done)
        application.order(range(first, first + share // 2))
        application.await_count(application.done, min(done_before + share // 10, first + share // 2))
        application.order(range(first + share // 2, first + share))
        application.await_count(application.added, first + share * 6 // 10)
        fault()
    application.order(range(share * len(faults), JOBS))
    application.await_count(application.added, JOBS)


def assert_all_are_done(application: Application, faults: str, capsys: pytest.CaptureFixture[str]) -> None:
    application.await_count(application.done, JOBS)
    assert not application.missing()
    repeated = sum(count > 1 for count in application.done.counts().values())
    with capsys.disabled():
        print(f"\n{application.library}: {JOBS:,} jobs, {faults}: none lost, {repeated} done more than once")


@pytest.mark.parametrize("library", LIBRARIES)
def test_through_kill_9(start_server, tmp_path, capsys, library):
    server = start_server("--redis-port", "0")
    with contextlib.ExitStack() as stack:
        application = Application(library, Endpoint(*server.redis_address), tmp_path, stack)
        work_through(application, [lambda: kill_and_restart(server)] * KILLS)
        assert_all_are_done(application, f"{KILLS} kills of the server", capsys)


def test_kill_9_of_a_server_without_a_disk_loses_jobs(start_server, tmp_path):
    """Shows that the test above can fail."""
    server = start_server("--redis-port", "0", "--store", "memory")
    with contextlib.ExitStack() as stack:
        application = Application("sidekiq", Endpoint(*server.redis_address), tmp_path, stack)
        application.order(range(5000))
        application.await_count(application.added, 5000)
        kill_and_restart(server)
        application.order(range(5000, 5100))
        until(lambda: 5099 in application.done.counts(), SILENCE_SECONDS, "the last job is done")
        assert min(application.missing()) < 5000


def test_celery_through_the_loss_of_some_connections(start_server, tmp_path, capsys):
    """Behind a proxy, the death of one API breaks only the connections that it had."""
    server = start_server("--redis-port", "0")

    def cut(kind: str) -> None:
        with RespConnection(server.redis_address) as redis:
            assert isinstance(redis("CLIENT", "KILL", "TYPE", kind), int)

    with contextlib.ExitStack() as stack:
        application = Application("celery", Endpoint(*server.redis_address), tmp_path, stack)
        work_through(application, [lambda: cut("pubsub"), lambda: cut("normal")])
        assert_all_are_done(application, "broken subscriptions, then other connections", capsys)


@pytest.mark.parametrize(
    "library", [pytest.param(name, marks=[] if name == "sidekiq" else pytest.mark.repeats) for name in LIBRARIES]
)
def test_through_kill_9_of_each_api_and_of_the_primary(cluster, tmp_path, capsys, library):
    sql = cluster.cluster.tiers["sql"]

    def kill_api(name: str) -> None:
        cluster.cluster.kill(name)
        cluster.cluster.start(name)

    def kill_primary() -> None:
        before = sql.primary()
        cluster.cluster.kill(before.name)
        until(lambda: sql.primary() not in (None, before), SILENCE_SECONDS, "a new primary", every=0.5)

    cluster.heal()
    endpoint = Endpoint("127.0.0.1", cluster.cluster.settings.choices.redis_port)
    with contextlib.ExitStack() as stack:
        application = Application(library, endpoint, tmp_path, stack)
        work_through(application, [lambda: kill_api("api-1"), lambda: kill_api("api-2"), kill_primary])
        assert_all_are_done(application, "kills of two APIs and of the primary", capsys)
