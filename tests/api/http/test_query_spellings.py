"""Queries as libraries write them: '+' for a space, and their own words for true."""

import contextlib
from typing import Any
from urllib.parse import urlencode

import pytest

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
def test_a_plus_is_a_space_whatever_is_stored(client: Client, key: str, spelling: str) -> None:
    client.put(key + "a+b/1", b"x")
    for expected in [], [key + "a b/1"]:
        assert keys_of(client, f"prefix={key}{spelling}") == expected
        assert client.request("GET", f"/store?prefix={key}{spelling}&count").json()["count"] == len(expected)
        assert client.request("DELETE", f"/store?prefix={key}{spelling}").json() == {"deleted": len(expected)}
        client.put(key + "a b/1", b"x")
    assert keys_of(client, f"prefix={key}a%2Bb") == [key + "a+b/1"]


def test_a_query_with_both_signs(client: Client, key: str) -> None:
    for stored in ("C++ primer", "C+++1", "C   1"):
        client.put(key + stored, b"x")
    assert keys_of(client, urlencode({"prefix": key + "C++ "})) == [key + "C++ primer"]
    assert keys_of(client, f"prefix={key}C++%20") == [key + "C   1"]
    assert client.request("DELETE", f"/store?prefix={key}C+").json() == {"deleted": 1}
    assert keys_of(client, f"prefix={key}") == [key + "C++ primer", key + "C+++1"]


def test_every_parameter_has_the_same_rule(client: Client, key: str) -> None:
    client.put(key + "a+b", b"x")
    version = version_of(client.put_json(key + "a b", ["job"], type="list"))
    assert client.request("GET", f"/store?prefix={key}&delimiter=+").json()["prefixes"] == [f"{key}a "]
    assert keys_of(client, f"prefix={key}&keys_only&match=*a+b") == [key + "a b"]
    assert client.request("GET", f"/operations/{version}?key={key}a+b").json()["key"] == key + "a b"
    assert client.request("GET", f"/queues/lengths?key={key}a+b").json()["lengths"][0]["count"] == 1


@pytest.mark.parametrize("query", ["prefix={}a+b/", "prefix={}a+b", "key={}a+b/1"])
def test_a_watch(server: Server, client: Client, key: str, query: str) -> None:
    with contextlib.closing(EventStream(server.address, query.format(key) + "&keys_only=False")) as watch:
        for stored in ("a+b/1", "a b/1"):
            client.put(key + stored, b"x")
        assert watch.next().data["key"] == key + "a b/1"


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
    assert "entries" in client.request("GET", "/store/", of_java).json()


def test_the_store_with_a_slash_is_the_store(client: Client, key: str) -> None:
    entry = f'{{"key":"{key}","value":"x"}}'.encode()
    assert client.request("PUT", "/store/", {"Content-Type": "application/json"}, entry).status == 201
    assert client.request("GET", "/store/").json()["entries"]
    assert client.request("GET", f"/store/?prefix={key}").json()["entries"][0]["key"] == key
    assert_problem(client.request("GET", "/store/?raw"), 400, "key-invalid")
    for target in "/store/", "/store/?prefix=":
        assert_problem(client.request("DELETE", target), 400, "query-invalid")
    assert client.request("DELETE", f"/store/?prefix={key}&after=").json() == {"deleted": 1}
