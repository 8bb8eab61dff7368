"""What programs may expect of a hash or set of up to 1 MiB."""

import base64
import contextlib
from typing import Any

import pytest

from support.client import Client
from support.resp import RespConnection
from support.resp_checks import MiB
from support.server import Server
from support.uploads import flat
from support.watching import EventStream

both_kinds = pytest.mark.parametrize("kind", ["hash", "set"])


def names(count: int, padding: int = 0) -> list[bytes]:
    """They are in byte order, in which the last one comes last only if bytes have no sign."""
    return [*sorted(b"%d" % number + b"." * padding for number in range(count - 1)), b"\xfe"]


def words(kind: str, members: list[bytes]) -> list[bytes]:
    """The value of a field is the beginning of its name."""
    return members if kind == "set" else [word for name in members for word in (name, name[:3])]


def stored(kind: str, members: list[bytes]) -> bytes:
    return flat(kind, members if kind == "set" else [(name, name[:3]) for name in members])


def padded_to(size: int, kind: str, members: list[bytes]) -> list[bytes]:
    padding = size - len(stored(kind, members))
    excess = len(stored(kind, [*members, b"\xff" * padding])) - size
    return [*members, b"\xff" * (padding - excess)]


def adding(kind: str, key: str, members: list[bytes]) -> list[Any]:
    return ["SADD" if kind == "set" else "HSET", key, *words(kind, members[::-1])]


def next_value(watch: EventStream) -> bytes | None:
    entry = watch.next().data
    if "value_base64" not in entry:
        return None
    value = base64.b64decode(entry["value_base64"])
    assert entry["size"] == len(value)
    return value


@pytest.mark.parametrize(("count", "padding"), [(200, 0), (20, 5000), (20_000, 0)])
def test_fields_come_in_byte_order(redis: RespConnection, client: Client, key: str, count: int, padding: int) -> None:
    fields = names(count, padding)
    assert redis(*adding("hash", key, fields)) == count
    assert client.get_raw(key).body == stored("hash", fields)
    assert redis("HKEYS", key) == fields
    assert redis("HVALS", key) == words("hash", fields)[1::2]
    assert redis("HGETALL", key) == words("hash", fields)
    assert redis("HRANDFIELD", key, count) == fields


def test_members_come_in_byte_order(redis: RespConnection, key: str) -> None:
    members, other = names(2000), f"{key}:other"
    redis.pipeline([adding("set", key, members), adding("set", other, members[::2])])
    assert redis("SUNION", other, key) == members
    assert redis("SINTER", key, other) == members[::2]
    assert redis("SDIFF", key, other) == members[1::2]
    assert redis.pipeline([("SDIFFSTORE", other, key, other), ("SMEMBERS", other)]) == [1000, members[1::2]]
    assert redis.pipeline([("SRANDMEMBER", key, 2000), ("SPOP", key, 2000)]) == [members, members]


def test_scripts_and_transactions_get_the_same_order(redis: RespConnection, key: str) -> None:
    members = names(200)
    *_, answers = redis.pipeline([("MULTI",), adding("set", key, members), ("SMEMBERS", key), ("EXEC",)])
    assert answers == [200, members]
    script = "return {redis.call('smembers', KEYS[1]), redis.call('sscan', KEYS[1], 0)}"
    assert redis("EVAL", script, 1, key) == [members, [b"0", members]]


@both_kinds
def test_one_scan_returns_a_whole_mebibyte(redis: RespConnection, key: str, kind: str) -> None:
    members, scan = padded_to(MiB, kind, names(20_000, 20)), "SSCAN" if kind == "set" else "HSCAN"
    assert redis(*adding(kind, key, members)) == len(members)
    for options in (), ("COUNT", 100_000):
        assert redis(scan, key, 0, *options) == [b"0", words(kind, members)]
    matching = [name for name in members if name.startswith(b"77")]
    assert redis(scan, key, 0, "MATCH", "77*") == [b"0", words(kind, matching)]


def test_count_does_not_divide_a_small_hash(redis: RespConnection, key: str) -> None:
    redis(*adding("hash", key, names(1000)))
    assert redis("HSCAN", key, 0, "COUNT", 10) == [b"0", words("hash", names(1000))]


@both_kinds
def test_a_watch_has_every_version_until_it_is_paged(
    server: Server, redis: RespConnection, key: str, kind: str
) -> None:
    members = names(100)
    with contextlib.closing(EventStream(server.address, f"key={key}")) as watch:
        redis.pipeline([adding(kind, key, [name]) for name in members])
        for count in range(1, 101):
            assert next_value(watch) == stored(kind, members[:count])
        redis(*adding(kind, key, names(400)))
        assert next_value(watch) is None
