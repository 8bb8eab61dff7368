"""Disks of PostgreSQL hang under Redis clients, which see no error and lose no write."""

import contextlib
import time
import uuid
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from cluster import Cluster, ports
from cluster.guard.hanging_disk import NEW_PRIMARY_HANGING_LOOKS
from support import disks, freezable_disks
from support.client import Client
from support.cluster_view import ClusterView
from support.freezable_disks import frozen
from support.resp import RespConnection
from support.steady_client import steadily
from support.wait import until

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    if reason := freezable_disks.why_not_here():
        pytest.skip(reason)
    made = Cluster.make(module_scratch / "data", free_ports=True, apis=1, workers=1, redis_port=ports.FROM_BASE)
    with contextlib.ExitStack() as stack:
        for node in made.tiers["sql"].servers:
            freezable_disks.mount(node.home)
            stack.callback(disks.unmount, node)
        stack.callback(made.stop)
        yield made


@pytest.fixture
def writes(cluster: Cluster) -> Iterator[list[float]]:
    """Eight clients count. It yields the times of the first one's writes."""

    def count(redis: RespConnection, key: str, number: int) -> None:
        assert redis("INCR", key) == number

    ClusterView(cluster).heal()
    address = "127.0.0.1", cluster.settings.choices.redis_port
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RespConnection(address)) for _ in range(8)]
        times = [stack.enter_context(steadily(partial(count, redis, uuid.uuid4().hex))) for redis in clients]
        await_more(times[0])
        yield times[0]
    print(f"{sum(map(len, times))} writes; the longest took {max(map(max, times)):.1f} s")


def await_more(writes: list[float]) -> None:
    wanted = len(writes) + 50
    until(lambda: len(writes) >= wanted, 90, "further writes")


def let_pass(seconds: float) -> None:
    end = time.monotonic() + seconds
    until(lambda: time.monotonic() > end, 2 * seconds, "the end of the fault")


@pytest.mark.parametrize(("standbys", "head_start"), [(1, 1), (2, 9)])
def test_standbys_stall_first_and_return_first(
    cluster: Cluster, writes: list[float], standbys: int, head_start: int
) -> None:
    sql = cluster.tiers["sql"]
    primary, standby = sql.primary(), sql.synchronous_standby()
    spare = next(node for node in sql.servers if node not in (primary, standby))
    with contextlib.ExitStack() as long_stall:
        with contextlib.ExitStack() as short_stall:
            for node in (spare, standby)[-standbys:]:
                short_stall.enter_context(frozen(node.home))
            let_pass(head_start)
            long_stall.enter_context(frozen(primary.home))
            let_pass(8)
        await_more(writes)
        assert sql.primary() in (standby, spare)


def test_the_standby_is_away_while_the_primary_hangs(cluster: Cluster, writes: list[float]) -> None:
    sql = cluster.tiers["sql"]
    primary, standby = sql.primary(), sql.synchronous_standby()
    with frozen(primary.home):
        cluster.stop(standby.name)
        let_pass(5)
        standby.launch()
        await_more(writes)
        assert sql.primary() is standby


def test_the_other_standby_takes_over(cluster: Cluster, writes: list[float]) -> None:
    sql = cluster.tiers["sql"]
    primary, standby = sql.primary(), sql.synchronous_standby()
    with frozen(standby.home):
        await_more(writes)
        assert sql.primary() is primary and standby.problem()
    # A short time would also end the copy for a node's rebuild.
    assert primary.sql("SHOW wal_sender_timeout").strip() == "1min"


def test_the_primary_is_replaced(cluster: Cluster, writes: list[float]) -> None:
    sql = cluster.tiers["sql"]
    primary, standby = sql.primary(), sql.synchronous_standby()
    with frozen(primary.home):
        await_more(writes)
        assert sql.primary() is standby


def test_a_stall_of_all_nodes_is_named_and_causes_no_failover(cluster: Cluster, writes: list[float]) -> None:
    sql = cluster.tiers["sql"]
    primary = sql.primary()
    with contextlib.closing(Client(ClusterView(cluster).api(1))) as client, contextlib.ExitStack() as stack:
        for node in sorted(sql.servers, key=lambda node: node is not primary):
            stack.enter_context(frozen(node.home))
        end = time.monotonic() + NEW_PRIMARY_HANGING_LOOKS + 5
        until(lambda: b"commits " in client.request("GET", "/health/ready?verbose").body, 20, "the health", every=0.5)
        assert "commits hang" in " ".join(map(str, cluster.risks()))
        until(lambda: time.monotonic() > end, 60, "a stall that is long enough for a failover")
    await_more(writes)
    assert sql.primary() is primary and all(node.running() for node in sql.servers)
