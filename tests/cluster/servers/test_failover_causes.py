"""What makes another PostgreSQL node the primary, what must not, and nodes that return with an empty disk."""

import base64
import os
import signal
import subprocess

import pytest

from cluster import Cluster
from cluster.guard.node import LEADER_KEY
from cluster.patroni import call
from support import disks
from support.wait import until

OWNER = ("armazem", "armazem", "postgres-armazem")
# A failover within the tests' time can then not come from an expired lease.
LONG_LEASE_SECONDS = 900


def can_mount(folder):
    command = ["unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", folder]
    return os.geteuid() == 0 and subprocess.run(command, capture_output=True, timeout=60, check=False).returncode == 0


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="patroni")
    mounted = made.tiers["sql"].servers if can_mount(module_scratch) else []
    try:
        for node in mounted:
            disks.mount(node)
        made.start("sql")
        change_settings(made.tiers["sql"], ttl=LONG_LEASE_SECONDS)
        made.tiers["sql"].primary().sql("CREATE TABLE kept AS SELECT 42 AS it", *OWNER)
        yield made
    finally:
        made.stop(say=lambda text: None)
        for node in mounted:
            disks.unmount(node)


@pytest.fixture
def sql(cluster):
    cluster.start("sql")
    tier = cluster.tiers["sql"]
    until(lambda: int(lease(tier).get("grantedTTL", 0)) == LONG_LEASE_SECONDS, 60, "a long lease", every=0.2)
    until(lambda: [each.get("lag") for each in tier.members().values()].count(0) == 2, 60, "two standbys", every=0.2)
    return tier


def change_settings(sql, **settings):
    assert call(sql.primary().patroni_port, "PATCH", "/config", settings, sql.settings.secret("patroni"))[0] == 200


def lease(sql):
    etcd = sql.etcd[0].client()
    keys = etcd.ask("kv/range", {"key": base64.b64encode(LEADER_KEY.encode()).decode()}, 10).get("kvs")
    return etcd.ask("lease/timetolive", {"ID": keys[0]["lease"]}, 10) if keys else {}


def assert_takes_over(sql, standby):
    until(lambda: sql.primary() is standby, 90, f"{standby.name} to be the primary", every=0.2)
    assert standby.sql("UPDATE kept SET it = it RETURNING it", *OWNER).strip() == "42"


def test_a_primary_that_loses_its_processes_and_disk_is_replaced_at_once(cluster, sql):
    lost, standby = sql.primary(), sql.synchronous_standby()
    disks.lose(lost)
    assert_takes_over(sql, standby)
    cluster.start(lost.name)
    assert lost.sql("SELECT it FROM kept", *OWNER).strip() == "42"


def test_postgresql_does_not_outlive_its_patroni(sql):
    lost, standby = sql.primary(), sql.synchronous_standby()
    lost.daemon.identity().signal(signal.SIGKILL)
    assert_takes_over(sql, standby)
    assert lost.backends() == []


def test_a_primary_that_hangs_keeps_its_lease(cluster, sql):
    primary, before = sql.primary(), lease(sql)
    cluster.pause(primary.name)
    try:
        until(lambda: int(lease(sql)["TTL"]) < LONG_LEASE_SECONDS - 8, 60, "the lease to get older", every=0.5)
        assert lease(sql)["ID"] == before["ID"] and primary.guard.running()
    finally:
        cluster.resume(primary.name)
    assert until(sql.primary, 60, "a primary") is primary


def test_a_full_primary_is_replaced(sql):
    primary, standby = sql.primary(), sql.synchronous_standby()
    if not primary.home.is_mount():
        pytest.skip("a disk for each node needs the permission to mount")
    with disks.full(primary):
        assert_takes_over(sql, standby)


def test_a_cluster_of_an_earlier_version_gets_the_setting_for_it(cluster, sql):
    for before, after in (30, 30), (None, 0):
        change_settings(sql, armazem_defaults=None, primary_start_timeout=before)

        def seen():
            return call(sql.primary().patroni_port, "GET", "/config")[1].get("primary_start_timeout")

        until(lambda before=before: seen() == before, 30, "Patroni to know the change")
        cluster.start("sql")
        until(lambda after=after: seen() == after, 30, f"primary_start_timeout {after}")


@pytest.mark.parametrize("all_stopped", [False, True])
def test_etcd_returns_with_an_empty_disk(cluster, sql, all_stopped):
    lost, other = sql.etcd[int(all_stopped)], sql.etcd[2]
    if all_stopped:
        cluster.stop("sql", say=lambda text: None)
    disks.lose(lost)
    cluster.start("sql")
    cluster.kill(other.name)
    until(lambda: lost.problem() is None and lease_or_none(sql), 60, "the new member to be part of the majority")


def lease_or_none(sql):
    try:
        return lease(sql)
    except OSError:
        return None
