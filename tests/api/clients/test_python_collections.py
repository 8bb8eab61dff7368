"""Hashes, sets, lists and sorted sets in the Python library."""

import asyncio
import math
from collections.abc import Iterator
from typing import Any

import pytest

from armazem import AsyncStore, Conflict, HashValue, ListValue, Refused, SetValue, SortedSetValue, Store, Transaction
from support.client import Client
from support.commands import url_of
from support.server import Server
from support.uploads import TYPES, content_type, flat, sample, upload
from support.wait import SCALE, take

LONG = "é" * 100
VALUES: dict[str, tuple[Any, list[Any]]] = {
    "hash": (HashValue({b"\xff": "", "name": LONG}), [(b"name", LONG.encode()), (b"\xff", b"")]),
    "set": (SetValue({"b", "", b"\xff"}), [b"", b"b", b"\xff"]),
    "list": (ListValue(["b", b"\xff", "b"]), [b"b", b"\xff", b"b"]),
    "zset": (
        SortedSetValue({"top": math.inf, "b": -0.1, "a": -0.1, b"\xff": -math.inf}),
        [(b"\xff", -math.inf), (b"a", -0.1), (b"b", -0.1), (b"top", math.inf)],
    ),
}


@pytest.fixture
def store(server: Server) -> Iterator[Store]:
    with Store(url_of(server), timeout=30 * SCALE) as opened:
        yield opened


def value_of(store: Store, key: str) -> Any:
    entry = store.get(key)
    return entry.value if entry else None


@pytest.mark.parametrize("kind", TYPES)
def test_every_call_has_native_values(store: Store, client: Client, key: str, kind: str) -> None:
    value, members = VALUES[kind]
    store.put(key, value)
    assert client.get_raw(key).body == flat(kind, members)
    store.put_many({f"{key}-copy": value_of(store, key)})
    assert client.get(f"{key}-copy").json()["type"] == kind
    found = [value_of(store, key), store.get_many([key])[key].value, next(store.items(key))[1].value]
    found.append(store.transact(Transaction().put(key, value).get(key))[1].value)
    assert [(type(one), one) for one in found] == [(type(value), value)] * 4


@pytest.mark.parametrize("kind", TYPES)
def test_a_watch_has_native_values(store: Store, key: str, kind: str) -> None:
    value = VALUES[kind][0]
    with store.watch(key) as watch:
        take(watch, 1)
        store.put(key, value)
        (change,) = take(watch, 1)
    assert (type(change.value), change.value) == (type(value), value)


def test_update_keeps_the_expiry_of_a_large_hash(store: Store, client: Client, key: str) -> None:
    upload(client, key, "hash", sample("hash", 2000))
    store.touch(key, 600)
    before = store.get(key)
    store.update(key, lambda old: {**old, "visits": 1})
    after = store.get(key)
    assert before and after and (type(after.value), after.expires_at) == (HashValue, before.expires_at)


def test_update_keeps_the_type_of_plain_values(store: Store, client: Client, key: str) -> None:
    upload(client, key, "hash", sample("hash", 200))
    store.update(key, lambda old: {**old, "visits": 1})
    changed = value_of(store, key)
    assert (type(changed), len(changed), changed["visits"]) == (HashValue, 201, "1")
    for first, change, expected in (
        (SetValue("a"), lambda old: old | {"b"}, SetValue("ab")),
        (ListValue("ab"), lambda old: [*old[1:], "a"], ListValue("ba")),
        (SortedSetValue(a=1), lambda old: {**old, "b": -0.0}, SortedSetValue(b=0, a=1)),
        (ListValue("a"), lambda _: b"\x01b", ListValue("b")),
        (ListValue("a"), lambda _: "text", "text"),
        (ListValue("a"), lambda _: [], None),
    ):
        store.put(key, first)
        store.update(key, change)
        assert (type(value_of(store, key)), value_of(store, key)) == (type(expected), expected)


def test_plain_values_stay_json_and_damaged_ones_bytes(store: Store, client: Client, key: str) -> None:
    store.put(key, {"a": ["1"]})
    assert client.get(key).json() == {"value": {"a": ["1"]}}
    for number, damaged in enumerate((b"", b"\x05a", b"\x01b\x01a", b"\xff" * 9)):
        client.put(f"{key}-{number}", damaged, content_type("set"))
        assert store.get_many([f"{key}-{number}"])[f"{key}-{number}"].value == damaged


@pytest.mark.parametrize(
    "wrong", [HashValue(), HashValue(a=None), SetValue([True]), ListValue([[]]), SortedSetValue(a=math.nan)], ids=repr
)
def test_wrong_members_are_refused(store: Store, key: str, wrong: object) -> None:
    with pytest.raises((TypeError, ValueError)):
        store.put(key, wrong)
    assert store.get(key) is None


@pytest.mark.parametrize("kind", TYPES)
def test_a_collection_above_the_limit_is_refused(
    small_server: Server, small_client: Client, key: str, kind: str
) -> None:
    upload(small_client, key, kind, sample(kind, 2100, padding=500))
    with Store(url_of(small_server), timeout=30 * SCALE) as store, pytest.raises(Refused, match="2100 members"):
        store.get(key)


@pytest.mark.parametrize("kind", TYPES)
def test_members_of_a_large_collection(store: Store, server: Server, client: Client, key: str, kind: str) -> None:
    stored = sample(kind, 2100, padding=500)
    store.touch(key, None, if_version=upload(client, key, kind, stored))
    assert next(store.items(key))[1].value is None

    def text(one: Any) -> Any:
        return tuple(map(text, one)) if isinstance(one, tuple) else one.decode() if isinstance(one, bytes) else one

    async def backwards() -> list[Any]:
        async with AsyncStore(url_of(server), timeout=30 * SCALE) as other:
            return [member async for member in other.members(key, reverse=True)]

    found = list(store.members(key))
    if kind in ("list", "zset"):
        assert found == list(map(text, stored)) == asyncio.run(backwards())[::-1]
    else:
        assert sorted(found) == list(map(text, stored))
    assert list(store.members(f"{key}-absent")) == []


@pytest.mark.parametrize("deletes", [False, True])
def test_members_notices_a_change_between_two_pages(store: Store, key: str, deletes: bool) -> None:
    store.put(key, ListValue(["job"] * 1500))
    assert len(list(store.members(key, unchanged=True))) == 1500
    strict, lenient = store.members(key, unchanged=True), store.members(key)
    assert next(strict) == next(lenient) == "job"
    if deletes:
        store.delete(key)
    else:
        store.put(key, ListValue(["job"] * 1100))
    assert len(list(lenient)) == (999 if deletes else 1099)
    with pytest.raises(Conflict, match="has changed"):
        list(strict)


def test_members_that_json_cannot_hold(store: Store, key: str) -> None:
    store.put(key, VALUES["zset"][0])
    assert list(store.members(key)) == [(b"\xff", -math.inf), ("a", -0.1), ("b", -0.1), ("top", math.inf)]


def test_a_stream_is_bytes_and_its_members_are_its_entries(store: Store, client: Client, key: str) -> None:
    entries = [{"id": f"{number}-1", "fields": [["n", number], ["n", {"base64": "/w=="}]]} for number in range(1200)]
    client.put_json(key, [*entries, {"kind": "group", "group": "g", "last_id": "0-0"}], type="stream")
    expected = [(f"{number}-1", [("n", str(number)), ("n", b"\xff")]) for number in range(1200)]
    assert list(store.members(key)) == expected == list(store.members(key, reverse=True))[::-1]
    stored = client.get_raw(key).body
    assert [value_of(store, key), store.get_many([key])[key].value, next(store.items(key))[1].value] == [stored] * 3
    store.update(key, lambda old: old)
    assert list(store.members(key)) == expected
