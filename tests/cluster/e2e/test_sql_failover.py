"""PostgreSQL on three nodes under load: the primary is lost or changed, or a standby is lost. No request fails, no acknowledged
write is lost, and the queue is empty soon after there is a primary again."""
import contextlib
import json
import re
import time

import pytest

from cluster import Cluster
from support.client import Client
from support.cluster_view import ClusterView, converged
from support.metrics import fetch_metrics
from support.scratch import scratch_directory
from support.wait import until
from support.workload import ACKNOWLEDGED, Workload

# Patroni gives a silent primary 20 s ('ttl').
FAILOVER_SECONDS = 60
CATCH_UP_SECONDS = 15


@pytest.fixture(scope="module")
def three_nodes():
    with scratch_directory() as path:
        made = Cluster.make(path / "data", free_ports=True, apis=1, workers=1, sql="patroni")
        try:
            made.start()
            yield ClusterView(made)
        finally:
            made.stop(say=lambda text: None)


def kill_primary(view, sql):
    view.cluster.kill(sql.primary().name)


def switch_over(view, sql):
    view.switch_over()


def kill_standby(view, sql):
    view.cluster.kill(sql.synchronous_standby().name)


def test_the_health_check_names_the_primary_and_the_lag(three_nodes):
    sql = three_nodes.cluster.tiers["sql"]
    three_nodes.heal()

    def store_detail():
        with contextlib.closing(Client(three_nodes.front())) as client:
            checks = json.loads(client.request("GET", "/health/ready?verbose").body)["checks"]
        return next(check["detail"] for check in checks if check["name"] == "store")
    primary, synchronous = sql.primary(), sql.synchronous_standby()
    lags = ", ".join(rf"{node.name} \d+ bytes behind" for node in sql.servers if node is not primary)
    wanted = f"; primary: 127.0.0.1:{primary.port}; synchronous: {synchronous.name}; standbys: {lags}$"
    until(lambda: re.search(wanted, store_detail()), FAILOVER_SECONDS, wanted, every=0.2)
    print(store_detail())
    three_nodes.cluster.kill(synchronous.name)
    until(lambda: f"{synchronous.name.replace('-', '_')} (not connected)" in store_detail(), 10, "the lost standby to be named")


@pytest.fixture
def queue_when(request, three_nodes):
    def restart_api(value):
        cluster = three_nodes.cluster
        if cluster.settings.choices.queue_when != value:
            cluster.stop("api", say=lambda text: None)
            cluster.settings.choices.queue_when = value
            cluster.settings.save()
    restart_api("slow" if request.param == "slow" else "")
    yield request.param
    restart_api("")


@pytest.mark.parametrize("change, queue_when", [(kill_primary, "always"), (kill_primary, "slow"), (switch_over, "always"),
                                                (kill_standby, "always")], indirect=["queue_when"])
def test_writes_and_reads_go_on(three_nodes, change, queue_when):
    sql = three_nodes.cluster.tiers["sql"]
    three_nodes.heal()
    before = sql.primary()
    with Workload(three_nodes.front(), prefix=f"{change.__name__}-{time.time_ns()}") as load:
        until(lambda: load.count("PUT", (200, 201)) >= 400, 30, "every key to be in the cache")
        api = ("127.0.0.1", three_nodes.cluster.components["api-1"].port)
        direct = fetch_metrics(api).total("armazem_batcher_mutations_total")
        assert queue_when == "always" or direct >= 200, "writes skip the queue"
        begun = time.monotonic()
        change(three_nodes, sql)
        until(lambda: sql.primary() not in (None, before) or change is kill_standby, FAILOVER_SECONDS, "a new primary")
        elected = time.monotonic()
        until(lambda: load.count("PUT", (200, 201), since=elected) >= 100, CATCH_UP_SECONDS, "writes to be applied at once")
        applied = time.monotonic()
    three_nodes.wait_until_drained(CATCH_UP_SECONDS)
    print(f"{change.__name__}: new primary after {elected - begun:.1f} s, writes applied after {applied - begun:.1f} s; "
          f"PUT {load.statuses('PUT', begun)}, GET {load.statuses('GET', begun)}, "
          f"longest time without an answer {load.longest_gap('PUT', ACKNOWLEDGED, begun, applied):.1f} s")
    assert load.violations == []
    assert load.failures(ACKNOWLEDGED, begun) is None
    converged(load, three_nodes.front(), CATCH_UP_SECONDS)
