"""Workers of five libraries live through each kind of failover, with only the address set and without restarts.

Each library has a busy worker and an idle one, in different databases.
The manual names the one exception: RQ exits if its connection breaks during a command, as it does on Redis.
"""

import contextlib
import itertools
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from endpoint import Endpoint
from live_workers import DATABASES, LIBRARIES, SECONDS, Worker, assert_no_job_is_lost, make_busy
from support.cluster_view import ClusterView
from support.wait import until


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
        if fault in ("killed-api", "rolling-upgrade"):  # Even an orderly close can cross a command on its way.
            for worker in workers:
                worker.restart_if_rq_was_cut_off()
        list(pool.map(Worker.do_new_job, workers))
    assert_no_job_is_lost(workers, endpoint)
