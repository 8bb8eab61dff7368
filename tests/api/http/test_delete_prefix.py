"""DELETE /store?prefix=: in steps, each key once, and others are served in the meantime."""
import json
import os
import threading
import time
import uuid

import pytest

from support.checks import assert_problem
from support.client import Client
from support.watching import EventStream


@pytest.fixture
def prefix():
    return f"d-{uuid.uuid4().hex}/"


def fill(client, prefix, keys):
    for begin in range(0, keys, 1000):
        operations = [{"op": "put", "key": f"{prefix}{n:06}", "value": "x"} for n in range(begin, min(begin + 1000, keys))]
        answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, json.dumps({"operations": operations}).encode())
        assert {result["status"] for result in answer.json()["results"]} == {201}, answer


def delete(client, prefix, after=""):
    answer = client.request("DELETE", f"/store?prefix={prefix}{after}")
    assert answer.status == 200, answer
    return answer.json()


def delete_all(client, prefix):
    deleted, after = 0, ""
    while True:
        step = delete(client, prefix, after)
        deleted += step["deleted"]
        if "next" not in step:
            return deleted
        after = f"&after={step['next']}"


def test_deletes_the_prefix_and_nothing_else(client, prefix):
    fill(client, prefix, 3000)
    client.put(prefix[:-1], b"a neighbour")
    assert delete_all(client, prefix) == 3000
    assert client.request("GET", f"/store?prefix={prefix}").json() == {"entries": []}
    assert client.get_raw(prefix[:-1]).body == b"a neighbour"
    assert delete_all(client, prefix) == 0, "a repetition counts nothing twice"


def test_a_repetition_with_an_idempotency_key_spares_a_new_value(client, prefix):
    fill(client, prefix, 3)
    headers = {"Idempotency-Key": prefix}
    assert client.request("DELETE", f"/store?prefix={prefix}", headers).json() == {"deleted": 3}
    fill(client, prefix, 1)
    assert client.request("DELETE", f"/store?prefix={prefix}", headers).json() == {"deleted": 0}
    assert delete_all(client, prefix) == 1


def test_a_watch_sees_each_delete(client, server, prefix):
    fill(client, prefix, 3)
    stream = EventStream(server.address, f"prefix={prefix}")
    try:
        assert delete_all(client, prefix) == 3
        events = [stream.next() for _ in range(3)]
        assert sorted((event.kind, event.data["key"]) for event in events) == [("delete", f"{prefix}{n:06}") for n in range(3)]
    finally:
        stream.close()


@pytest.mark.parametrize("query", ["", "?prefix=", "?prefix=a&limit=1", "?prefix=a&keys_only", "?prefix=a&count", "?prefix=a&x"])
def test_other_queries_are_refused(client, query):
    assert_problem(client.request("DELETE", "/store" + query), 400, "query-invalid")


def test_conditions_and_foreign_cursors_are_refused(client):
    assert_problem(client.request("DELETE", "/store?prefix=a", {"If-Match": "*"}), 400, "etag-invalid")
    assert_problem(client.request("DELETE", "/store?prefix=a&after=AYzUYbF1c2VyLzQy"), 400, "cursor-invalid")


@pytest.mark.slow
def test_others_are_served_meanwhile(start_server, make_client, prefix):
    """ARMAZEM_MANY_KEYS=1000000 takes some minutes."""
    server = start_server()
    client, keys = make_client(server), int(os.environ.get("ARMAZEM_MANY_KEYS", 30_000))
    fill(client, prefix, keys)
    before, times, done = server.resident_bytes, [], threading.Event()

    def read_and_write():
        other = Client(server.address)
        while not done.is_set():
            begun = time.monotonic()
            assert other.put("other", b"x").status in (200, 201) and other.get_raw("other").status == 200
            times.append(time.monotonic() - begun)
        other.close()

    with_others = threading.Thread(target=read_and_write)
    with_others.start()
    begun, steps, after = time.monotonic(), [], ""
    try:
        while True:
            step = delete(client, prefix, after)
            steps.append(step["deleted"])
            if "next" not in step:
                break
            after = f"&after={step['next']}"
    finally:
        done.set()
        with_others.join()
    seconds, grown = time.monotonic() - begun, server.resident_bytes - before
    p99 = sorted(times)[int(len(times) * 0.99)]
    print(f"{keys} keys deleted in {seconds:.1f} s and {len(steps)} steps; memory {grown / 2**20:+.0f} MiB; p99 of a PUT and a GET "
          f"of another client {p99 * 1000:.0f} ms")
    assert sum(steps) == keys
    assert grown < 64 * 2**20
    assert len(times) > 3 * len(steps), "the other client was served only between the steps"
