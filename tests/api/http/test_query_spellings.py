"""Queries as libraries write them: '+' for a space, and their own words for true."""

import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from support import api_keys
from support.checks import assert_problem, version_of
from support.client import Client
from support.server import Server
from support.watching import EventStream

SPELLINGS = ["a+b%2F", "a+b/", "a+b"]


def keys_of(client: Client, query: str, headers: Any = ()) -> list[str]:
    answer = client.request("GET", f"/store?{query}", headers)
    assert answer.status == 200, answer
    return [entry["key"] for entry in answer.json()["entries"]]


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("stored", ["a b/1", "a+b/1"])
def test_a_plus_finds_the_keys_that_exist(client: Client, key: str, spelling: str, stored: str) -> None:
    client.put(key + stored, b"x")
    assert keys_of(client, f"prefix={key}{spelling}") == [key + stored]
    assert client.request("GET", f"/store?prefix={key}{spelling}&count").json()["count"] == 1


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("method", ["GET", "DELETE"])
def test_both_readings_have_keys(client: Client, key: str, spelling: str, method: str) -> None:
    client.put(key + "a b/1", b"x")
    client.put(key + "a+b/1", b"x")
    detail = assert_problem(client.request(method, f"/store?prefix={key}{spelling}"), 400, "query-invalid")["detail"]
    assert "%20" in detail
    assert "%2B" in detail
    assert keys_of(client, f"prefix={key}a%20b") == [key + "a b/1"]
    assert keys_of(client, f"prefix={key}a%2Bb") == [key + "a+b/1"]


@pytest.mark.parametrize(
    ("spelling", "stored", "deleted"),
    [
        ("a+b%2F", "a b/1", True),
        ("a+b%2F", "a+b/1", False),
        ("a+b/", "a+b/1", True),
        ("a+b/", "a b/1", False),
        ("a+b", "a b/1", True),
        ("a+b", "a+b/1", True),
    ],
)
def test_a_delete_never_takes_the_unlikely_reading(
    client: Client, key: str, spelling: str, stored: str, deleted: bool
) -> None:
    client.put(key + stored, b"x")
    assert client.request("DELETE", f"/store?prefix={key}{spelling}").status == (200 if deleted else 400)
    assert client.get(key + stored).status == (404 if deleted else 200)


def test_a_query_that_has_both_signs_has_one_meaning(client: Client, key: str) -> None:
    for stored in ("c++ 1", "c+++1", "c   1"):
        client.put(key + stored, b"x")
    assert keys_of(client, urlencode({"prefix": key + "c++ "})) == [key + "c++ 1"]
    assert keys_of(client, f"prefix={key}c++%20") == [key + "c++ 1"]


def test_the_cursor_keeps_the_reading(client: Client, key: str) -> None:
    client.put(key + "a b1", b"x")
    client.put(key + "a b2", b"x")
    first = client.request("GET", f"/store?prefix={key}a+b&limit=1&after=").json()
    client.put(key + "a+b3", b"x")
    assert keys_of(client, f"prefix={key}a+b&after={first['next']}") == [key + "a b2"]


@pytest.mark.parametrize("delimiter", [" ", "+"])
def test_a_plus_as_the_delimiter(client: Client, key: str, delimiter: str) -> None:
    client.put(f"{key}a{delimiter}1", b"x")
    assert client.request("GET", f"/store?prefix={key}&delimiter=+").json()["prefixes"] == [f"{key}a{delimiter}"]


@pytest.mark.parametrize("stored", ["a b", "a+b"])
def test_an_operation_is_found_by_either_reading(client: Client, key: str, stored: str) -> None:
    version = version_of(client.put(key + stored, b"x"))
    state = client.request("GET", f"/operations/{version}?key={key}a+b").json()
    assert (state["key"], state["status"]) == (key + stored, "applied")


@pytest.mark.parametrize(
    ("query", "seen"),
    [
        ("prefix={}a+b%2F", ["a b/1"]),
        ("prefix={}a+b/", ["a+b/1"]),
        ("key={}a+b%2F1", ["a b/1"]),
        ("prefix={}a+b", ["a b/1", "a+b/1", "a b"]),
        ("key={}a+b", ["a b"]),
    ],
)
def test_a_watch(server: Server, client: Client, key: str, query: str, seen: list[str]) -> None:
    with contextlib.closing(EventStream(server.address, query.format(key) + "&keys_only=False")) as watch:
        for value in ("first", "second"):
            for stored in ("a-b/1", "a b/1", "a+b/1", "a b"):
                client.put(key + stored, value.encode())
            events = [watch.next().data for _ in seen]
            assert [(event["key"], event["value"]) for event in events] == [(key + one, value) for one in seen]


@pytest.mark.slow
def test_keys_that_the_client_may_not_read_play_no_part(
    start_server: Callable[..., Server], make_client: Callable[..., Client], tmp_path: Path
) -> None:
    file = tmp_path / "keys.jsonl"
    writer = api_keys.bearer(api_keys.create(file, "--allow", "write"))
    readers = {
        prefix: api_keys.bearer(api_keys.create(file, "--allow", "read", "--prefix", prefix))
        for prefix in ("a b", "a+b")
    }
    server = start_server("--keys", file)
    client = make_client(server)
    for prefix, reader in readers.items():
        with contextlib.closing(EventStream(server.address, "prefix=a+b", reader)) as watch:
            for stored in readers:
                client.put(stored, b"x", writer)
            assert watch.next().data["key"] == prefix
        assert keys_of(client, "prefix=a+b", reader) == [prefix]
        assert_problem(client.request("GET", "/store?prefix=a+c", reader), 403, "forbidden")


@pytest.mark.parametrize(
    ("flag", "on"),
    [("", True), ("=", True), ("=True", True), ("=TRUE", True), ("=1", True), ("=False", False), ("=0", False)],
)
def test_flags(client: Client, key: str, flag: str, on: bool) -> None:
    client.put(key, b"x")
    assert (client.get(key, query="?raw" + flag).body == b"x") is on
    (entry,) = client.request("GET", f"/store?prefix={key}&limit=10.0&keys_only{flag}").json()["entries"]
    assert ("value" not in entry) is on
    assert ("count" in client.request("GET", f"/store?prefix={key}&count{flag}").json()) is on
    assert ("checks" in client.request("GET", "/health/ready?verbose" + flag).json()) is on


def test_only_a_browser_is_led_from_the_store_to_the_console(client: Client) -> None:
    answer = client.request("GET", "/store/", {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"})
    assert (answer.status, answer.header("Location"), answer.header("Vary")) == (308, "../", "Accept")
    of_java = {"Accept": "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}
    assert_problem(client.request("GET", "/store/", of_java), 400, "key-invalid")


def test_a_slash_before_the_query_of_a_list(client: Client, key: str) -> None:
    client.put(key, b"x")
    assert client.request("GET", f"/store/?prefix={key}").json()["entries"][0]["key"] == key
    for method, target in (("GET", "/store/"), ("GET", "/store/?raw"), ("DELETE", "/store/")):
        assert_problem(client.request(method, target), 400, "key-invalid")
    assert_problem(client.request("DELETE", "/store/?prefix="), 400, "query-invalid")
    assert client.request("DELETE", f"/store/?prefix={key}&after=").json() == {"deleted": 1}
