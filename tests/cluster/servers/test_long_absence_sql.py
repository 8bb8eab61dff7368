"""A node of PostgreSQL or etcd is away for longer than the others keep its data, and returns without an operator.

Then another node is killed. Writes go on only if the one that returned does its part.
"""

import base64
import contextlib
import itertools
import json
import os
import signal

import pytest
import yaml

from cluster import Cluster
from cluster.patroni import call
from cluster.settings import ROOT
from support.wait import until

OWNER = ("armazem", "armazem", "postgres-armazem")
SHORT_LOG = {"wal_keep_size": "16MB", "max_slot_wal_keep_size": "16MB"}
numbers = itertools.count()


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="patroni")
    try:
        made.start("sql")
        made.tiers["sql"].primary().sql("CREATE TABLE written (it int); CREATE TABLE filler (it text)", *OWNER)
        yield made
    finally:
        made.stop(say=lambda text: None)


@pytest.fixture
def sql(cluster):
    cluster.start("sql")
    tier = cluster.tiers["sql"]
    change_settings(tier, postgresql={"parameters": SHORT_LOG})
    for node in tier.servers:
        until(lambda node=node: shown(node, "wal_keep_size") == "16MB", 60, "a short log", every=0.5)
    return tier


def shown(node, name):
    return node.sql(f"SHOW {name}").strip()


def settings_of(sql):
    return call(sql.primary().patroni_port, "GET", "/config")[1]


def change_settings(sql, **settings):
    assert call(sql.primary().patroni_port, "PATCH", "/config", settings, sql.settings.secret("patroni"))[0] == 200


def write(sql):
    number = next(numbers)
    sql.primary().sql(f"INSERT INTO written VALUES ({number})", *OWNER)
    return number


def second_standby(sql):
    return next(node for node in sql.servers if node not in (sql.primary(), sql.synchronous_standby()))


def remove_the_present_log(sql):
    """Needs no standby."""
    primary = sql.primary()
    present = primary.sql("SELECT pg_walfile_name(pg_current_wal_lsn() + 1)").strip()
    step = "INSERT INTO filler VALUES (''); SELECT pg_switch_wal();"

    def is_gone():
        primary.sql(f"SET synchronous_commit = local; {step * 6} CHECKPOINT;", "armazem")
        return not (primary.database / "pg_wal" / present).exists()

    until(is_gone, 120, "the primary to remove its log")


def said_from_now(node):
    start = node.daemon.log.stat().st_size
    return lambda: node.daemon.log.read_bytes()[start:].decode(errors="replace")


def assert_healthy_soon(node):
    until(lambda: node.problem() is None, 120, f"{node.name} to stream", every=0.5)


def assert_survives_the_loss_of(cluster, sql, lost, written):
    cluster.kill(lost.name)
    until(lambda: sql.primary() and sql.synchronous_standby() not in (None, lost), 90, "two working nodes", every=0.5)
    written.append(write(sql))
    assert set(written) <= set(map(int, sql.primary().sql("SELECT it FROM written", *OWNER).split()))


@pytest.mark.parametrize("role", ["standby", "primary"])
def test_a_node_of_postgresql(cluster, sql, role):
    """A former primary is rewound first, and then takes no connection while it waits for the log."""
    away, written = sql.primary() if role == "primary" else second_standby(sql), [write(sql)]
    cluster.kill(away.name)
    until(lambda: sql.primary() and sql.synchronous_standby() not in (None, away), 90, "two working nodes", every=0.5)
    remove_the_present_log(sql)
    written.append(write(sql))
    away.launch()
    assert_healthy_soon(away)
    assert_survives_the_loss_of(cluster, sql, sql.primary(), written)


def test_the_last_standby_keeps_its_old_files_until_it_has_new_ones(cluster, sql):
    away, other, written = second_standby(sql), sql.synchronous_standby(), write(sql)
    cluster.kill(away.name)
    cluster.kill(other.name)
    remove_the_present_log(sql)
    said = said_from_now(away)
    away.launch()
    until(lambda: "has caught up; removed" in said(), 120, "the old files to be removed", every=0.5)
    assert said().index("the old data stays") < said().index("copying the primary's data")
    assert not (away.home / "data.before-rebuild").exists()
    assert str(written) in away.sql("SELECT it FROM written", *OWNER).split()


def test_no_data_is_removed_in_a_pause_or_behind_a_symbolic_link(cluster, sql):
    away = second_standby(sql)
    cluster.stop(away.name)
    link, elsewhere, marker = away.database / "pg_wal", away.home / "other-disk", away.database / "marker"
    link.rename(elsewhere)
    link.symlink_to(elsewhere)
    marker.touch()
    remove_the_present_log(sql)
    said = said_from_now(away)
    away.launch()
    until(lambda: "pg_wal is a symbolic link" in said(), 120, "the refusal", every=0.5)
    assert "has not caught up" in away.problem()

    change_settings(sql, pause=True)
    try:
        until(lambda: "Patroni is paused" in said(), 60, "the refusal", every=0.5)
        link.unlink()
        elsewhere.rename(link)
        away.guard.stop(signal.SIGKILL)  # A new guard says again why it does nothing.
        said = said_from_now(away)
        away.launch_guard()
        until(lambda: "Patroni is paused" in said(), 60, "the refusal", every=0.5)
        assert marker.exists()
    finally:
        change_settings(sql, pause=None)
    assert_healthy_soon(away)
    assert not marker.exists()


def test_the_standby_takes_over_although_much_of_the_log_was_not_sent(cluster, sql):
    primary, standby, written = sql.primary(), sql.synchronous_standby(), [write(sql)]
    for sender in primary.sql("SELECT pid FROM pg_stat_replication").split():
        os.kill(int(sender), signal.SIGSTOP)
    rows = "INSERT INTO filler SELECT md5(n::text) FROM generate_series(1, 50000) AS n"
    position = primary.sql(f"SET synchronous_commit = local; {rows}; SELECT pg_current_wal_lsn() - '0/0'", *OWNER)

    def published():
        key = base64.b64encode(b"/service/armazem/status").decode()
        return json.loads(base64.b64decode(ask_etcd(sql.etcd[0], "kv/range", {"key": key})["kvs"][0]["value"]))

    until(lambda: published()["optime"] >= int(position), 30, "Patroni to publish the position", every=0.5)
    assert_survives_the_loss_of(cluster, sql, primary, written)
    assert sql.primary() is standby


def test_a_cluster_of_an_earlier_version_gets_the_new_settings(cluster, sql):
    change_settings(
        sql, armazem_defaults=None, maximum_lag_on_failover=None, postgresql={"parameters": dict.fromkeys(SHORT_LOG)}
    )
    until(lambda: "maximum_lag_on_failover" not in settings_of(sql), 30, "Patroni to know the change")
    cluster.start("sql")
    template = (ROOT / "deploy/postgres/patroni.yml.in").read_text().replace("@", "")
    of_a_new_cluster = yaml.safe_load(template)["bootstrap"]["dcs"]
    until(lambda: settings_of(sql).items() >= of_a_new_cluster.items(), 30, "the settings of a new cluster")


def ask_etcd(node, path, body):
    return node.client().ask(path, body, 10)


def put(node, count, size):
    """Returns the last revision."""
    etcd = node.client()
    body = {"key": base64.b64encode(b"/filler").decode(), "value": base64.b64encode(bytes(size)).decode()}
    return [etcd.ask("kv/put", body, 10)["header"]["revision"] for _ in range(count)][-1]


def test_a_start_compacts_etcd_and_clears_its_alarm(cluster, sql):
    def sizes():
        return [int(ask_etcd(node, "maintenance/status", {})["dbSize"]) for node in sql.etcd]

    first, written = sql.etcd[0], [write(sql)]
    for node in sql.servers:
        node.guard.stop(signal.SIGKILL)  # They would do the same.
    put(first, 16, 500_000)
    until(lambda: min(sizes()) > 7_000_000, 30, "etcd to grow")
    member = ask_etcd(first, "maintenance/status", {})["header"]["member_id"]
    ask_etcd(first, "maintenance/alarm", {"action": "ACTIVATE", "memberID": member, "alarm": "NOSPACE"})
    assert "NOSPACE" in first.problem()
    cluster.start("sql")
    assert max(sizes()) < 2_000_000
    assert_survives_the_loss_of(cluster, sql, sql.primary(), written)


def test_a_node_of_etcd(cluster, sql):
    """etcd keeps 5,000 entries before its last snapshot, and takes one every 5,000."""
    first, other, away = sql.etcd
    written = [write(sql)]
    cluster.kill(away.name)
    snapshots = away.home / "data/member/snap"
    before = set(snapshots.glob("*.snap"))

    def takes_writes():
        with contextlib.suppress(OSError):
            return put(first, 1, 1)

    until(takes_writes, 60, "a leader", every=0.5)
    revision = int(put(first, 10_100, 1))

    def is_compacted():
        try:
            ask_etcd(first, "kv/range", {"key": "AA==", "revision": revision - 2000})
        except OSError as error:
            return "has been compacted" in str(error)
        return False

    until(is_compacted, 90, "the guards to compact the history", every=1)
    away.launch()
    assert_healthy_soon(away)
    assert set(snapshots.glob("*.snap")) - before
    cluster.kill(other.name)
    until(takes_writes, 60, "a leader", every=0.5)
    until(lambda: sql.primary() and sql.synchronous_standby(), 60, "Patroni to reach etcd", every=0.5)
    assert_survives_the_loss_of(cluster, sql, sql.primary(), written)
