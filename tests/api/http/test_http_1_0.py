"""HTTP/1.0, as proxies, health checks and load generators speak it."""

import json

import pytest

from support.checks import nothing_stored, send_refused
from support.client import Client
from support.http_raw import RawConnection
from support.server import Server

pytestmark = pytest.mark.edge


def old(method: str, target: str, *fields: str, body: bytes = b"") -> bytes:
    length = [f"Content-Length: {len(body)}"] if body else []
    return "\r\n".join([f"{method} {target} HTTP/1.0", *fields, *length, "", ""]).encode() + body


@pytest.mark.parametrize("fields", [(), ("Host: localhost",), ("Connection: keep-alive, close",)])
def test_the_connection_ends_after_one_request(server: Server, key: str, fields: tuple[str, ...]) -> None:
    with nothing_stored(server, key), RawConnection(server.address) as connection:
        answer = connection.exchange(old("GET", "/health/ready", *fields) + old("PUT", f"/store/{key}", body=b"x"))
        assert answer.status == 200
        assert answer.closes()
        assert connection.closed_by_server()


def test_keep_alive_where_it_is_asked_for(server: Server, key: str) -> None:
    stay = "Connection: Keep-Alive"
    with RawConnection(server.address) as connection:
        written = connection.exchange(old("PUT", f"/store/{key}", stay, "Expect: 100-continue", body=b"x"))
        assert (written.status, written.interim, written.header("Connection")) == (201, [], "keep-alive")
        assert connection.exchange(old("DELETE", f"/store/{key}-none", stay)).status == 404
        assert connection.exchange(old("GET", f"/store/{key}?raw")).body == b"x"
        assert connection.closed_by_server()


def test_a_list_as_lines_has_no_chunks(server: Server, client: Client, key: str) -> None:
    for number in range(3):
        client.put(f"{key}/{number}", b"x" * 200_000)
    with RawConnection(server.address) as connection:
        asked = old("GET", f"/store?prefix={key}/", "Accept: application/x-ndjson", "Connection: keep-alive")
        answer = connection.exchange(asked)
    assert answer.header("Transfer-Encoding") is None
    assert answer.closes()
    *entries, end = map(json.loads, answer.body.splitlines())
    assert ([entry["size"] for entry in entries], end) == ([200_000] * 3, {"end": True, "entries": 3})


def test_a_watch_has_no_chunks(server: Server, client: Client, key: str) -> None:
    with RawConnection(server.address) as connection, connection.socket.makefile("rb") as lines:
        connection.send(old("GET", f"/watch?key={key}"))
        assert b"chunked" not in b"".join(iter(lines.readline, b"\r\n"))
        assert next(lines) == b"retry: 1000\n"
        client.put(key, b"x")
        names = [next(lines).partition(b":")[0] for _ in range(6)]
    assert names == [b"id", b"", b"\n", b"event", b"id", b"data"]


def test_a_body_without_a_length_is_not_stored_as_empty(server: Server, key: str) -> None:
    with nothing_stored(server, key):
        send_refused(server, old("PUT", f"/store/{key}") + b"value", 400, "request-invalid", closes=True)


def test_a_host_that_is_named_is_checked(own_server: Server) -> None:
    send_refused(own_server, old("GET", "/store", "Host: other.example"), 421, "host-not-allowed", closes=True)
