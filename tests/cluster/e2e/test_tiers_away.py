"""Parts are taken away while plain clients run. They never get an old value or a false success, and only the loss of the store
makes a request fail. The fault campaign (tests/random/faults) does the same with every kind of fault."""
import time

import pytest

from support.client import Client
from support.plain_clients import PlainClients
from support.resp import RespConnection
from support.wait import until

WRITES = 150  # Each key of the clients is written twice by then.


def servers(cluster, tier):
    """epmd is RabbitMQ's address book, not a broker: a broker that is gone is gone without it."""
    return [name for name in cluster.parts(tier) if name != "epmd"]


def wait_for_writes(clients, what, seconds=0):
    begun = time.monotonic()
    until(lambda: clients.seen(begun).writes >= WRITES and time.monotonic() > begun + seconds, 60, f"writes {what}", every=0.1)


def assert_all_right(cluster, clients):
    print(clients.summary())
    assert clients.seen().wrong == []
    cluster.wait_until_drained()
    assert clients.final_breaches() == []
    assert clients.ended_sessions and any(clients.adds)


@pytest.mark.parametrize("how", ["stopped", "paused"])
@pytest.mark.parametrize("tier", ["redis", "rabbitmq", "worker"])
def test_no_request_fails_without(cluster, tier, how):
    names = servers(cluster, tier)
    with PlainClients(cluster.front(), f"{tier}-{how}-{time.time_ns()}") as clients:
        wait_for_writes(clients, "before the fault")
        cluster.away(names, how)
        wait_for_writes(clients, f"without {tier}", seconds=5)
        cluster.back(names)
        wait_for_writes(clients, "after the fault")
    assert_all_right(cluster, clients)
    assert clients.seen().failed == 0


def test_a_short_pause_of_a_cache_node_leaves_no_old_value(cluster):
    """It is too short for a failover, so the node keeps entries whose updates have failed."""
    with PlainClients(cluster.front(), f"short-pause-{time.time_ns()}") as clients:
        wait_for_writes(clients, "before the fault")
        node, begun = cluster.redis_primary(), time.monotonic()
        cluster.away([node], "paused")
        until(lambda: time.monotonic() > begun + 1, 10, "the end of the pause")
        cluster.back([node])
        wait_for_writes(clients, "after the fault", seconds=3)
    assert_all_right(cluster, clients)
    assert clients.seen().failed == 0


def delete_by_http(cluster, prefix):
    assert Client(cluster.front()).request("DELETE", f"/store?prefix={prefix}").json() == {"deleted": 0}


def delete_by_script(cluster, prefix):
    script = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end return 0"
    with RespConnection(("127.0.0.1", cluster.cluster.settings.choices.redis_port)) as redis:
        assert redis("EVAL", script, 0, f"{prefix}*") == 0


@pytest.mark.parametrize("delete", [delete_by_http, delete_by_script])
def test_a_prefix_delete_also_ends_what_a_dead_process_has_deleted_only_in_the_store(cluster, delete):
    client, key = Client(cluster.front()), f"half-deleted-{time.time_ns()}"
    assert client.put(key, b"old").status == 201
    until(lambda: client.get(key).header("Armazem-Source") == "cache", 90, "an answer from the cache", every=0.2)
    commit = f"UPDATE armazem_records SET tombstone = true, value = '', content_type = '', form = 0 WHERE key = '{key}'"
    cluster.cluster.tiers["sql"].primary().sql(commit, "armazem")
    delete(cluster, key)
    assert client.get(key).status == 404


def test_the_cache_is_used_again_after_a_fault(cluster):
    client, key = Client(cluster.front()), f"again-{time.time_ns()}"
    names = servers(cluster, "redis")
    cluster.away(names, "paused")
    assert client.put(key, b"new").status == 201
    assert client.get(key).header("Armazem-Source") == "store"
    cluster.back(names)
    until(lambda: client.get(key).header("Armazem-Source") == "cache", 90, "an answer from the cache", every=0.2)
    assert client.get_raw(key).body == b"new"


@pytest.mark.parametrize("how", ["stopped", "paused"])
def test_without_the_store_requests_fail_unless_they_allow_less(cluster, how):
    client, key = Client(cluster.api(1)), f"no-store-{time.time_ns()}"
    assert client.put(key, b"before").status == 201
    until(lambda: client.get(key).header("Armazem-Source") == "cache", 90, "an answer from the cache", every=0.2)
    names = servers(cluster, "sql")
    cluster.away(names, how)

    def failure():
        response = client.get(key)
        return response if response.status != 200 else None
    refused = until(failure, 30, "the end of the lease")
    assert refused.status in (503, 504) and refused.json()["retryable"] is True, repr(refused)
    assert client.get(key, {"Cache-Control": "max-stale"}, "?raw").body == b"before"
    assert client.put(f"{key}-plain", b"x").status in (503, 504)
    assert client.put(f"{key}-queued", b"queued", {"Prefer": "respond-async"}).status == 202
    client.close()
    cluster.back(names)
    until(lambda: client.get_raw(f"{key}-queued").body == b"queued", 60, "the queued write to be applied")


def test_queue_and_store_away_refuses_writes_and_says_so(cluster):
    """Both roads are gone: 503 with Retry-After promises that nothing happened."""
    names = [*servers(cluster, "rabbitmq"), *servers(cluster, "sql")]
    client = Client(cluster.front())
    key = f"both-{time.time_ns()}"
    assert client.put(key, b"before").status == 201
    cluster.away(names, "stopped")

    def refused():
        response = client.put(key, b"after", {"Prefer": "respond-async"})
        return response if response.status == 503 else None
    response = until(refused, 30, "503 for a write")
    assert response.header("Retry-After") and response.json()["retryable"] is True
    client.close()  # The brokers can take longer to return than NGINX keeps an idle connection.
    cluster.back(names)
    assert client.get_raw(key).body == b"before"
    until(lambda: client.put(key, b"after").status == 200, 60, "writes to work again")
