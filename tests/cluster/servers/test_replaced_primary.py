"""Reads come only from the true primary, and go on while its standbys are down. Each API has one node as its store."""

import contextlib
import signal

import pytest

from cluster import Cluster, processes
from support.client import Client
from support.resp import Error, RespConnection
from support.wait import until

WRITE_CONNECTIONS = 2
# A Redis command waits for this timeout before it is refused, and the default is a minute.
REFUSES_SOON = ("--store-timeout", "4s", "--redis-store-timeout", "4s")
WAITING = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'armazem' AND wait_event = 'SyncRep'"
LEASES = "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'armazem lease held %'"


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="patroni")
    try:
        yield made
    finally:
        made.stop(say=lambda text: None)


@pytest.fixture
def sql(cluster):
    cluster.start("sql")
    tier = cluster.tiers["sql"]
    until(tier.synchronous_standby, 60, "a synchronous standby")
    return tier


@pytest.fixture
def api_of(start_server, make_client):
    def start(node, *options):
        password = node.settings.secret("postgres-armazem")
        url = f"postgres://armazem:{password}@127.0.0.1:{node.port}/armazem"
        server = start_server("--store", url, "--redis-port", "0", "--store-connections", WRITE_CONNECTIONS, *options)
        client = make_client(server)
        until(lambda: client.put("warm", b"up").status in (200, 201), 60, "a first write")
        return server

    return start


def statuses_of_reads(server, key):
    """A read by key, a list, a condition that fails, and a read through the Redis port."""
    with contextlib.closing(Client(server.address)) as client, RespConnection(server.redis_address) as redis:
        return [
            client.get(key).status,
            client.request("GET", f"/store?prefix={key}").status,
            client.put(key, b"x", {"If-None-Match": "*"}).status,
            503 if isinstance(redis("GET", key), Error) else 200,
        ]


def stop_standbys(cluster, sql):
    primary = sql.primary()
    cluster.stop(*(node.name for node in sql.servers if node is not primary), say=lambda text: None)
    until(lambda: primary.sql("SELECT count(*) FROM pg_stat_replication").strip() == "0", 60, "no standby")


def test_reads_go_on_without_standbys_unless_each_must_be_confirmed(cluster, sql, api_of, make_client):
    primary = sql.primary()
    leased, confirming = api_of(primary), api_of(primary, "--store-confirm-reads", *REFUSES_SOON)
    assert statuses_of_reads(confirming, "warm") == [200, 200, 412, 200]
    stop_standbys(cluster, sql)
    # A condition needs a write connection. It gets none once a commit hangs, as the APIs' housekeeping will.
    assert statuses_of_reads(leased, "warm") == [200, 200, 412, 200]
    assert statuses_of_reads(confirming, "warm") == [503] * 4
    assert make_client(leased).get("warm").status == 200

    primary.guard.kill()
    client = make_client(leased)
    until(lambda: client.get("warm").status == 503, 60, "the lease to end without a guard and a standby")
    primary.launch_guard()
    until(lambda: client.get("warm").status == 200, 60, "a new lease")


def test_sessions_do_not_pile_up_without_standbys(cluster, sql, api_of, make_client):
    primary = sql.primary()
    client = make_client(api_of(primary, "--store-timeout", "1500ms"))
    stop_standbys(cluster, sql)
    for number in range(6 * WRITE_CONNECTIONS):
        assert client.put(f"waits/{number}", b"x").status in (503, 504)
    assert 1 <= int(primary.sql(WAITING)) <= WRITE_CONNECTIONS + 1
    until(lambda: client.request("GET", "/store?prefix=warm").status == 200, 30, "a list while commits hang")
    cluster.start("sql")
    until(lambda: client.put("waits/no longer", b"x").status in (200, 201), 60, "writes to go on")


@pytest.mark.parametrize("guard", ["frozen", "running"])
def test_a_primary_that_was_frozen_and_replaced_gives_no_old_data(cluster, sql, api_of, make_client, guard):
    old, new = sql.primary(), sql.synchronous_standby()
    key = f"guard-{guard}"
    cut_off = api_of(old, *REFUSES_SOON)
    assert make_client(cut_off).put(key, b"old").status == 201
    until(lambda: old.sql(LEASES).strip() == "1", 30, "the guard's lease")
    assert statuses_of_reads(cut_off, key) == [200, 200, 412, 200]
    frozen_guard = [old.guard.running()] if guard == "frozen" else []
    cluster.pause(old.name)
    try:
        for pid in frozen_guard:
            processes.send(pid, signal.SIGSTOP)
        until(new.is_primary, 90, "the standby to take over", every=0.2)
        assert make_client(api_of(new)).put(key, b"new").status == 200
        # Patroni stays frozen, so PostgreSQL still takes itself for the primary.
        for pid in old.backends():
            processes.send(pid, signal.SIGCONT)
        assert old.sql("SELECT pg_is_in_recovery()").strip() == "f"
        client = make_client(cut_off)

        def has_reconnected():
            return "PostgreSQL" in client.request("GET", "/health/ready?verbose").body.decode()

        until(has_reconnected, 60, "the API to reach the old primary again")
        for _ in range(3):
            assert statuses_of_reads(cut_off, key) == [503] * 4
        assert make_client(cut_off).request("GET", "/health/ready").status == 503
    finally:
        for pid in frozen_guard:
            processes.send(pid, signal.SIGCONT)
        cluster.resume(old.name)
