"""Status, console and metrics of a whole cluster say "degraded" when it would not survive the loss of one more node."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster, redundancy_checks
from cluster.patroni import call
from cluster.ports import LOOPBACK
from cluster.settings import ROOT
from support.client import Client
from support.metrics import fetch_metrics
from support.wait import until

SECONDS = 120


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, apis=1, workers=1, sql="patroni")
    try:
        made.start()
        yield made
    finally:
        made.stop(say=lambda _: None)


def status(cluster: Cluster, *options: str) -> tuple[int, str]:
    done = subprocess.run(
        [sys.executable, "-m", "cluster", "start", "--status", "--data", cluster.settings.data, *options],
        env=os.environ | {"PYTHONPATH": str(ROOT / "scripts")},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=600,
        check=False,
    )
    return done.returncode, done.stdout


def ask_api(cluster: Cluster, path: str) -> tuple[int, dict[str, list[dict[str, str]]]]:
    with contextlib.closing(Client((LOOPBACK, cluster.settings.ports.of("api", 1)))) as client:
        answer = client.request("GET", path)
    return answer.status, answer.json()


def in_console(cluster: Cluster, check: str) -> str:
    """Cause and remedy; empty if this check finds nothing."""
    problems = ask_api(cluster, "/cluster")[1].get("problems", [])
    found = [one for one in problems if one["problem"] == "degraded" and one["check"] == check]
    return "\n".join(f"{one['detail']}. {one['remedy']}." for one in found)


def metric(cluster: Cluster, check: str) -> float:
    metrics = fetch_metrics((LOOPBACK, cluster.settings.ports.of("api", 1)))
    return float(metrics.value("armazem_redundancy_degraded", check=check))


def assert_degraded(cluster: Cluster, check: str, *words: str) -> int:
    """Returns the exit code of the status."""
    until(lambda: all(word in in_console(cluster, check) for word in words), SECONDS, f"the console: {words}", 0.5)
    assert metric(cluster, check) == 1
    assert ask_api(cluster, "/health/ready")[0] == 200
    code, text = status(cluster)
    lines = [line for line in text.splitlines() if line.startswith("degraded: ")]
    assert any(all(word in line for word in words) for line in lines), text
    assert code != 0 and "\nok: " not in text, text
    return code


def await_repair(cluster: Cluster, check: str) -> None:
    until(lambda: not in_console(cluster, check) and metric(cluster, check) == 0, SECONDS, f"{check} is ok", 0.5)


def test_a_cluster_is_ok_right_after_its_start(cluster: Cluster) -> None:
    code, text = status(cluster)
    assert code == 0 and "\nok: store and queue survive the loss of one more node\n" in text, text


def test_a_paused_patroni(cluster: Cluster) -> None:
    def pause(value: bool | None) -> None:
        port, password = cluster.tiers["sql"].primary().patroni_port, cluster.settings.secret("patroni")
        assert call(port, "PATCH", "/config", {"pause": value}, password)[0] == 200

    pause(True)
    try:
        assert assert_degraded(cluster, "patroni", "Patroni is paused", "patronictl resume") == 3
        assert status(cluster, "--only", "redis")[0] == 0
    finally:
        pause(None)
    await_repair(cluster, "patroni")


def test_a_standby_that_runs_and_does_not_stream(cluster: Cluster) -> None:
    primary = cluster.tiers["sql"].primary()
    primary.sql("ALTER ROLE replicator NOLOGIN")
    try:
        primary.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE sync_state = 'async'")
        assert_degraded(cluster, "standbys", "no standby is spare", "why it does not stream")
    finally:
        primary.sql("ALTER ROLE replicator LOGIN")
    await_repair(cluster, "standbys")


def test_a_queue_with_two_members(cluster: Cluster) -> None:
    broker = cluster.components["rabbitmq-1"]
    arguments = {"x-queue-type": "quorum", "x-quorum-initial-group-size": 2}
    broker.api("PUT", "/queues/armazem/pair", {"durable": True, "arguments": arguments}, seconds=60)
    try:
        assert assert_degraded(cluster, "quorum", "no spare member", "pair", "rabbitmq-queues grow") == 3
    finally:
        broker.api("DELETE", "/queues/armazem/pair", seconds=60)
    await_repair(cluster, "quorum")


def test_a_broker_without_the_user_of_the_check_is_unknown(cluster: Cluster) -> None:
    broker, user = cluster.components["rabbitmq-1"], f"/users/{redundancy_checks.MONITOR}"
    assert broker.api("GET", f"{user}/permissions") == []
    broker.api("DELETE", user)
    try:
        code, text = status(cluster)
        assert code == 3 and "\nunknown: queue: RabbitMQ's management API refuses" in text, text
        address = LOOPBACK, cluster.settings.ports.of("api", 1)
        until(lambda: fetch_metrics(address).value("armazem_redundancy_unknown", check="quorum"), SECONDS, "unknown", 1)
    finally:
        broker.api("PUT", user, {"password": cluster.settings.secret("rabbitmq-armazem"), "tags": "management"})
    code, text = status(cluster)
    assert code == 0, text


def test_etcd_with_an_alarm(cluster: Cluster) -> None:
    sql = cluster.tiers["sql"]
    etcd = sql.etcd[0].client()
    member = etcd.ask("cluster/member/list", {})["members"][0]["ID"]
    alarm = {"memberID": member, "alarm": "NOSPACE"}
    for node in sql.servers:
        node.guard.stop(signal.SIGKILL)  # It would clear the alarm.
    etcd.ask("maintenance/alarm", alarm | {"action": "ACTIVATE"})
    try:
        assert_degraded(cluster, "etcd", "the alarm NOSPACE", "etcdctl alarm disarm")
    finally:
        etcd.ask("maintenance/alarm", alarm | {"action": "DEACTIVATE"})
        cluster.start("sql")
    await_repair(cluster, "etcd")


def test_one_node_of_each_tier_is_lost(cluster: Cluster) -> None:
    """This is the last test, because it does not start them again."""
    sql = cluster.tiers["sql"]
    needed = sql.primary(), sql.synchronous_standby()
    standby = next(node.name for node in sql.servers if node not in needed)
    cluster.stop(standby, "etcd-3", "rabbitmq-3")
    assert assert_degraded(cluster, "standbys", "no standby is spare", "Start the missing standby") == 1
    assert_degraded(cluster, "etcd", "no spare member", "Start or repair etcd-3")
    assert_degraded(cluster, "quorum", "no spare member", "store-events", "Start or repair rabbitmq-3")
