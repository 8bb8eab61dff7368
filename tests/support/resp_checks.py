"""What the tests of the Redis port's guards have in common."""

import json
from collections.abc import Callable, Iterable
from typing import Any

import pytest

from support.metrics import fetch_metrics
from support.resp import Error, RespConnection
from support.server import Server

MiB = 1 << 20
REDIS_PORT = ("--redis-port", "0")
TINY_PAGES = ("--page-size", "64")
PAGE_SIZES = {"normal-pages": (), "tiny-pages": pytest.param(TINY_PAGES, marks=pytest.mark.slow)}

# The types of fixtures.
Start = Callable[..., Server]
Connect = Callable[..., RespConnection]


def is_error(answer: object, beginning: str = "") -> bool:
    return isinstance(answer, Error) and answer.text.startswith(beginning)


def assert_error(answer: object, beginning: str, *parts: str) -> None:
    assert isinstance(answer, Error), repr(answer)[:300]
    assert answer.text.startswith(beginning) and all(part in answer.text for part in parts), answer


def signed_in(connection: RespConnection, api_key: str) -> RespConnection:
    assert connection("AUTH", api_key) == "OK"
    return connection


def fill(connection: RespConnection, names: Iterable[str | bytes]) -> None:
    assert connection("MSET", *(word for name in names for word in (name, "1"))) == "OK"


def scan_pages(connection: RespConnection, *options: str, cursor: bytes = b"0") -> list[list[bytes]]:
    pages = []
    while True:
        cursor, names = connection("SCAN", cursor, *options)
        pages.append(names)
        if cursor == b"0":
            return pages


def walk(connection: RespConnection, name: str, key: str | bytes, cursor: object, *options: object) -> Any:
    """Follows HSCAN, SSCAN or ZSCAN to its end. Returns all pages as one, or the first answer that is no page."""
    words = []
    while isinstance(answer := connection(name, key, cursor, *options), list):
        cursor = answer[0]
        words += answer[1]
        if cursor == b"0":
            return [cursor, words]
    return answer


def store_timeouts(time: str) -> tuple[str, ...]:
    """Returns the flags that give both protocols this time to wait for the store."""
    return "--store-timeout", time, "--redis-store-timeout", time


def held_bytes(address: tuple[str, int], of: str = "inflight_body") -> float:
    """What requests or, of "held_answer", answers hold of the memory budget."""
    return fetch_metrics(address).value(f"armazem_http_{of}_bytes")


def log_lines(server: Server, **members: str) -> list[dict[str, Any]]:
    """Those that have these members."""
    return [line for line in map(json.loads, server.lines) if members.items() <= line.items()]
