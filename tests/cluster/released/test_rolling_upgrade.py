"""Processes of the last release and of today on one database and one queue."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from compatibility.make_fixtures import has_healthy_queue
from compatibility.servers import armazem, worker
from released.history import instead
from support.operations import wait_until_applied
from support.transactions import add, alone, atomically, once, put, results_of, touch
from support.wait import until
from support.watching import EventStream

LATER = {"Prefer": "respond-async"}


@pytest.fixture
def mixed(last_release, schema, virtual_host, start_server, make_client):
    """A server of each program, and no worker. The release has created tables and queues."""
    older = instead(last_release)
    tiers = ["--store", schema.url, "--queue", virtual_host.url]
    armazem("migrate", *tiers, prefix=older)
    servers = start_server(*tiers, prefix=older), start_server(*tiers)
    old, new = clients = [make_client(server) for server in servers]
    until(lambda: all(map(has_healthy_queue, clients)), 60, "the servers to reach the queue")
    return SimpleNamespace(
        servers=servers,
        old=old,
        new=new,
        old_worker=lambda: worker(*tiers, "--port", 0, prefix=older),
        new_worker=lambda: worker(*tiers, "--port", 0),
    )


def test_both_read_and_count_what_the_other_wrote(mixed, make_client):
    def count(server):
        client = make_client(server)
        return [alone(client, add("count"), once())["value"] for _ in range(20)]

    with ThreadPoolExecutor(4) as pool:
        sums = [value for own in pool.map(count, mixed.servers * 2) for value in own]
    assert sorted(sums) == list(range(1, 81))

    headers = once()
    first = alone(mixed.old, add("count"), headers)
    assert alone(mixed.new, add("count"), headers)["version"] == first["version"]

    results_of(atomically(mixed.new, add("count", -1), put("moved", 1), headers=once()))
    with mixed.old_worker():
        wait_until_applied(mixed.new, mixed.new.put_json("doomed", 1, LATER), "doomed")
        assert mixed.new.request("DELETE", "/store?prefix=doomed").json() == {"deleted": 1}
    entries = mixed.old.request("GET", "/store").json()["entries"]
    assert [(entry["key"], entry["value"]) for entry in entries] == [("count", 80), ("moved", 1)]


def test_a_write_after_an_edit_is_not_applied_again_by_an_old_worker(mixed):
    headers = LATER | once()
    accepted = mixed.old.put_json("k", 100, headers)
    assert accepted.status == 202 and alone(mixed.new, add("k"))["value"] == 1
    with mixed.new_worker():
        wait_until_applied(mixed.new, accepted, "k")
    assert alone(mixed.old, add("k"))["value"] == 101
    with mixed.old_worker():
        assert mixed.old.put_json("k", 100, headers | {"Prefer": "wait=30"}).status == 200
    assert mixed.old.get("k").json()["value"] == 101


def test_a_time_to_live_of_the_release_ends_with_an_event(mixed):
    with contextlib.ExitStack() as stack:
        old, new = (
            stack.enter_context(contextlib.closing(EventStream(server.address, "key=k&expiries")))
            for server in mixed.servers
        )
        stack.enter_context(mixed.new_worker())
        wait_until_applied(mixed.old, mixed.old.put_json("k", 1, LATER), "k")
        assert alone(mixed.old, touch("k", ttl=3))["status"] == 200
        assert [new.next().kind for _ in range(3)] == ["put", "put", "expire"]
        assert [old.next().kind for _ in range(3)] == ["put", "put", "expire"]
    assert mixed.old.put("k", b"again", {"If-None-Match": "*"}).status == 201
