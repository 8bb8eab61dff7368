"""Caps: connections and bytes in flight. Over the cap is refused in words, below it everything works again."""
import base64
import contextlib
import json

import pytest

from support.checks import assert_problem, nothing_stored
from support.http_raw import Closed, RawConnection, request_bytes
from support.keys import path_of
from support.metrics import fetch_metrics
from support.wait import until

CONNECTIONS_MAX = 20
MiB = 1024 * 1024
SMALL_BUDGET = ("--memory-budget", "32MiB")
BODY_BYTES = 512 * 1024
UPLOADS = 10
LIVE = request_bytes("GET", "/health/live")


def served(address):
    """Whether a new connection gets its answer; a refusal must be a 503 of ours or a plain close."""
    with RawConnection(address) as connection:
        connection.send(LIVE)
        try:
            response = connection.read()
        except Closed:
            return False
        if response.status == 200:
            return True
        assert_problem(response, 503, "too-many-connections")
        assert connection.closed_by_server()
        return False


def test_connections_over_the_cap_are_refused_and_room_is_given_back(start_server):
    server = start_server("--max-connections", str(CONNECTIONS_MAX), "--connections-per-address", str(CONNECTIONS_MAX))
    held = []
    try:
        for _ in range(CONNECTIONS_MAX):
            held.append(RawConnection(server.address))
            assert held[-1].exchange(LIVE).status == 200
        for _ in range(5):
            assert not served(server.address), "a connection over the cap was served"
        for connection in held:
            assert connection.exchange(LIVE).status == 200, "those inside the cap are served on"
        for connection in held[:5]:
            connection.close()
        until(lambda: served(server.address), 10, "closed connections make room")
        assert held[-1].exchange(LIVE).status == 200
    finally:
        for connection in held:
            connection.close()
    until(lambda: served(server.address), 10, "all closed: new ones are served")
    until(lambda: fetch_metrics(server.address).total("armazem_http_rejected_total") >= 5, 10, "refusals are counted")


def test_a_burst_over_the_cap_leaves_no_damage(start_server):
    """Many times the cap at once, several rounds: afterwards the full number of connections is available."""
    server = start_server("--max-connections", str(CONNECTIONS_MAX), "--connections-per-address", str(CONNECTIONS_MAX))
    for _ in range(3):
        burst = [RawConnection(server.address) for _ in range(CONNECTIONS_MAX * 5)]
        for connection in burst:
            connection.send(LIVE)
        for connection in burst:
            connection.close()

    def full_number():
        held = []
        try:
            for _ in range(CONNECTIONS_MAX):
                held.append(RawConnection(server.address))
                held[-1].send(LIVE)
                if held[-1].read().status != 200:
                    return False
            return True
        except Closed:
            return False
        finally:
            for connection in held:
                connection.close()

    until(full_number, 15, f"{CONNECTIONS_MAX} connections at once are served again")


def upload(server, key):
    """An upload that has sent all of its body but the last byte."""
    connection = RawConnection(server.address)
    try:
        connection.send(request_bytes("PUT", path_of(key), {"Content-Length": str(BODY_BYTES)}) + b"x" * (BODY_BYTES - 1))
    except TimeoutError:
        raise AssertionError("the server neither takes nor refuses the body")
    return connection


@pytest.mark.slow
def test_connections_leave_the_store_its_files(start_server, make_client, key):
    """The process may open 400 files, and 500 clients come. Writes that fill several logs and tables go on."""
    server = start_server("--connections-per-address", "16384", "--write-buffer", "1MiB", prefix=["prlimit", "--nofile=400:400"])
    assert '"accepted":200' in server.log(), "the bound is said at start"
    client = make_client(server)
    client.put(key, b"x")
    crowd = [RawConnection(server.address) for _ in range(500)]
    try:
        for number in range(10):
            assert client.put(f"{key}-{number}", bytes(MiB)).status == 201
        assert client.get_raw(key).body == b"x"
        assert "accept failed" not in server.log()
    finally:
        for connection in crowd:
            connection.close()


def test_one_address_leaves_connections_for_others(start_server):
    server = start_server("--max-connections", str(CONNECTIONS_MAX))
    part = CONNECTIONS_MAX // 4
    held = []
    try:
        for _ in range(part):
            held.append(RawConnection(server.address, source="127.0.0.2"))
            assert held[-1].exchange(LIVE).status == 200
        with RawConnection(server.address, source="127.0.0.2") as connection:
            problem = assert_problem(connection.exchange(LIVE), 503, "too-many-connections")
            assert problem["limit"] == part and "--connections-per-address" in problem["detail"]
        assert served(server.address)
    finally:
        for connection in held:
            connection.close()


def test_the_largest_value_fits_the_smallest_budget(start_server, make_client, key):
    """It does in base64, too."""
    size = 4 << 20
    client = make_client(start_server("--value-max", str(size), *SMALL_BUDGET))
    assert client.put(key, bytes(size)).status == 201
    restore = {"op": "put", "key": key, "value_base64": base64.b64encode(bytes(size)).decode()}
    answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, json.dumps({"operations": [restore]}).encode())
    assert [result["status"] for result in answer.json()["results"]] == [200]


def test_one_address_alone_may_use_half(start_server, key):
    """A load generator is one client: its uploads succeed while nobody else needs the memory."""
    server = start_server("--value-max", "64KiB", *SMALL_BUDGET)
    uploads = [RawConnection(server.address) for _ in range(10)]
    try:
        for connection in uploads:
            connection.send(request_bytes("PUT", path_of(key), {"Content-Length": "50000"}) + b"x" * 49_999)
        until(lambda: fetch_metrics(server.address).value("armazem_http_inflight_body_bytes") == 500_000, 10, "all are under way")
        for connection in uploads:
            connection.send(b"x")
        assert {connection.read().status for connection in uploads} <= {200, 201}
    finally:
        for connection in uploads:
            connection.close()


def test_bytes_of_clients_that_leave_are_given_back(start_server, make_client, key):
    server = start_server(*SMALL_BUDGET)
    with nothing_stored(server, key):
        for _ in range(3):
            leaving = [upload(server, key) for _ in range(UPLOADS)]
            for connection in leaving:
                connection.close()
            until(lambda: fetch_metrics(server.address).value("armazem_http_inflight_body_bytes") == 0, 10, "bytes are given back")
    assert make_client(server).put(key, b"x" * BODY_BYTES).status == 201


@pytest.mark.slow
def test_answers_that_nobody_takes_are_bounded(start_server, make_client, key):
    """One client asks for much and reads nothing: another's large read is refused, and all else goes on."""
    size = 4 << 20
    server = start_server("--value-max", str(size), *SMALL_BUDGET)
    client = make_client(server)
    client.put(key, bytes(size))
    client.put(key + "-small", b"x")
    with contextlib.ExitStack() as idle:
        for count in range(1, 12):
            if client.get_raw(key).status != 200:
                break
            connection = idle.enter_context(RawConnection(server.address))
            connection.send(request_bytes("GET", path_of(key) + "?raw") * 8)  # more than the sockets' buffers hold
            until(lambda: fetch_metrics(server.address).value("armazem_http_held_answer_bytes") == count * size, 10, "answers are held")
        refused = client.get_raw(key)
        assert_problem(refused, 503, "overloaded")
        assert refused.header("Retry-After") and refused.header("ETag") is None
        assert client.head(key, query="?raw").header("Content-Length") == str(size), "nothing of it is held"
        assert client.get_raw(key + "-small").body == b"x"
        assert client.put(key + "-small", b"y").status == 200
        assert fetch_metrics(server.address).value("armazem_http_rejected_total", reason="answer_bytes") >= 1
    until(lambda: client.get_raw(key).status == 200, 10, "room when the idle connections are gone")
    until(lambda: fetch_metrics(server.address).value("armazem_http_held_answer_bytes") == 0, 10, "nothing is held")


@pytest.mark.slow
def test_the_largest_value_can_be_read_in_every_form(start_server, make_client, key):
    """JSON has the value in base64, which is a third longer."""
    size = 4 << 20
    client = make_client(start_server("--value-max", str(size), *SMALL_BUDGET))
    value = b"\xff" * size
    assert client.put(key, value).status == 201
    assert client.get_raw(key).body == value
    assert base64.b64decode(client.get(key).json()["value_base64"]) == value
    lines = client.request("GET", "/store?values=base64", {"Accept": "application/x-ndjson"}).body.splitlines()
    assert json.loads(lines[-1]) == {"end": True, "entries": 1}
