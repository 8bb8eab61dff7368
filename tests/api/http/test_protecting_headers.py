"""A header that protects data is obeyed or refused, never ignored."""

import base64
import hashlib
import json
from collections.abc import Callable, Iterator

import pytest

from support.checks import assert_problem, nothing_stored, send_refused
from support.client import Client
from support.http_raw import RawConnection, Response, request_bytes
from support.server import Server

PUTS = ["put", "put-json", "batch"]
WRITES = [*PUTS, "delete", "delete-prefix"]
LONG_AGO = "Sun, 06 Nov 1994 08:49:37 GMT"


def body_of(write: str, key: str) -> bytes:
    put = {"key": key, "value": "new"}
    documents = {"put": "new" * 100_000, "put-json": put, "batch": {"operations": [{"op": "put", **put}]}}
    return json.dumps(documents[write]).encode()


def send(client: Client, write: str, key: str, headers: dict[str, str], query: str = "") -> Response:
    method, target = {
        "put": ("PUT", f"/store/{key}"),
        "put-json": ("PUT", "/store"),
        "batch": ("POST", "/batch"),
        "delete": ("DELETE", f"/store/{key}"),
        "delete-prefix": ("DELETE", f"/store?prefix={key}"),
    }[write]
    body = body_of(write, key) if write in PUTS else None
    answer: Response = client.request(method, target + query, {"Content-Type": "application/json", **headers}, body)
    return answer


def digest(algorithm: str, data: bytes) -> str:
    return base64.b64encode(hashlib.new(algorithm, data).digest()).decode()


@pytest.fixture
def untouched(client: Client, key: str) -> Iterator[str]:
    """A key that must have its value after the test."""
    client.put(key, b"abcdef")
    yield key
    assert client.get_raw(key).body == b"abcdef"


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("Content-Range", "bytes 4-5/6"),
        ("Range", "bytes=4-5"),
        ("If-Unmodified-Since", LONG_AGO),
        ("X-HTTP-Method-Override", "PATCH"),
        ("X-HTTP-Method", "MERGE"),
        ("X-Method-Override", "GET"),
    ],
)
def test_what_is_not_obeyed_is_refused(client: Client, untouched: str, write: str, name: str, value: str) -> None:
    assert_problem(send(client, write, untouched, {name: value}), 400, "header-unsupported")


@pytest.mark.edge
@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize(
    "name", ["If-Match", "If-None-Match", "If-Unmodified-Since", "Idempotency-Key", "Content-Range"]
)
def test_an_empty_header_is_refused(client: Client, untouched: str, write: str, name: str) -> None:
    assert send(client, write, untouched, {name: ""}).status == 400


@pytest.mark.parametrize("write", PUTS)
@pytest.mark.parametrize("query", ["?ttl=60", "?_=1&ifMatch=x", "?cas=0", "?dry-run"])
def test_options_in_the_query_are_refused(client: Client, untouched: str, write: str, query: str) -> None:
    assert_problem(send(client, write, untouched, {}, query), 400, "query-invalid")


def test_what_changes_nothing_is_allowed(client: Client, key: str) -> None:
    etag = send(client, "put-json", key, {"X-HTTP-Method-Override": "put"}, "?_=1").header("ETag")
    assert send(client, "put", key, {"If-Match": etag, "If-Unmodified-Since": LONG_AGO}).status == 200


def test_a_get_that_wants_to_be_a_delete(client: Client, untouched: str) -> None:
    assert_problem(client.get(untouched, {"X-HTTP-Method-Override": "DELETE"}), 400, "header-unsupported")


@pytest.mark.parametrize("write", PUTS)
@pytest.mark.parametrize(
    ("name", "form", "algorithm"),
    [
        ("Content-MD5", "{}", "md5"),
        ("Content-Digest", "crc32c=:AAAAAA==:, sha-256=:{}:", "sha256"),
        ("Repr-Digest", "sha-512=:{}:", "sha512"),
        ("Digest", "SHA={}", "sha1"),
    ],
)
def test_digests_are_checked(client: Client, key: str, write: str, name: str, form: str, algorithm: str) -> None:
    body = body_of(write, key)
    damaged = send(client, write, key, {name: form.format(digest(algorithm, body + b"!"))})
    assert_problem(damaged, 400, "digest-mismatch")
    assert client.get(key).status == 404
    assert send(client, write, key, {name: form.format(digest(algorithm, body))}).status in (200, 201)
    assert client.get(key).status == 200


@pytest.mark.edge
@pytest.mark.parametrize("name", ["Content-Digest", "Digest", "Content-MD5"])
@pytest.mark.parametrize("value", ["", "crc32c=:AAAAAA==:", "sha-256", "sha-256=:"])
def test_a_digest_that_cannot_be_checked(client: Client, untouched: str, name: str, value: str) -> None:
    assert_problem(send(client, "put", untouched, {name: value}), 400, "header-unsupported", "digest-mismatch")


@pytest.mark.edge
def test_a_digest_in_a_trailer(server: Server, key: str) -> None:
    body = f"1\r\nx\r\n0\r\nContent-MD5: {digest('md5', b'y')}\r\n\r\n".encode()
    with nothing_stored(server, key):
        asked = request_bytes("PUT", f"/store/{key}", {"Transfer-Encoding": "chunked"}, body)
        send_refused(server, asked, 400, "header-unsupported", closes=True)


def test_a_download_continues_only_if_the_value_is_unchanged(client: Client, untouched: str) -> None:
    def rest(since: str) -> Response:
        return client.get(untouched, {"Range": "bytes=4-", "If-Unmodified-Since": since}, "?raw")

    assert rest(client.head(untouched).header("Last-Modified")).body == b"ef"
    for since in (LONG_AGO, "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994"):
        assert_problem(rest(since), 412, "precondition-failed")
    assert_problem(rest("yesterday"), 400, "etag-invalid")


def test_a_repeated_prefix_delete_leaves_what_was_written_again(client: Client, key: str) -> None:
    client.put(key, b"old")
    assert send(client, "delete-prefix", key, {"Idempotency-Key": key}).json() == {"deleted": 1}
    client.put(key, b"again")
    assert send(client, "delete-prefix", key, {"Idempotency-Key": key}).json() == {"deleted": 0}
    assert client.get_raw(key).body == b"again"


def test_web_pages_may_send_them(start_server: Callable[..., Server]) -> None:
    origin = "https://app.example"
    with RawConnection(start_server("--cors-origins", origin).address) as connection:
        preflight = connection.exchange(request_bytes("OPTIONS", "/store/a", {"Origin": origin}))
    allowed = preflight.header("Access-Control-Allow-Headers").split(", ")
    assert {"If-Range", "If-Unmodified-Since", "Content-Digest", "Content-MD5"} <= set(allowed)
