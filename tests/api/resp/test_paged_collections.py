"""Collections that are too large for one record, and transactions with many commands on one collection."""

import itertools
from collections.abc import Iterable
from random import Random
from typing import Any

import pytest

from support.hostile_scripts import REFUSED_AT_ONCE
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, walk

ADDING = {"hash": "HSET", "set": "SADD", "list": "RPUSH", "zset": "ZADD"}
COUNTING = {"hash": "HLEN", "set": "SCARD", "list": "LLEN", "zset": "ZCARD"}
SCANNING = {"hash": "HSCAN", "set": "SSCAN", "zset": "ZSCAN"}
REMOVING = {"hash": "HDEL", "set": "SREM", "zset": "ZREM"}
PICKING = {"hash": "HRANDFIELD", "set": "SRANDMEMBER", "zset": "ZRANDMEMBER"}


def names(count: int, prefix: bytes = b"member") -> list[bytes]:
    return [b"%b%06d" % (prefix, number) for number in range(count)]


def adding(kind: str, key: str, members: Iterable[bytes]) -> list[Any]:
    words_of = {"hash": lambda name: (name, 1), "zset": lambda name: (1, name)}.get(kind, lambda name: (name,))
    return [ADDING[kind], key, *itertools.chain.from_iterable(map(words_of, members))]


def names_in(kind: str, page: list[bytes]) -> list[bytes]:
    return page if kind == "set" else page[::2]


def members_of(redis: RespConnection, kind: str, key: str) -> list[bytes]:
    if kind == "list":
        return redis("LRANGE", key, 0, -1)
    return sorted(names_in(kind, walk(redis, SCANNING[kind], key, 0, "COUNT", 500)[1]))


@pytest.mark.slow
def test_a_multi_has_20000_commands_on_one_hash(redis: RespConnection, key: str) -> None:
    fields = names(20_000)
    *_, written = redis.pipeline([("MULTI",), *(("HSET", key, field, field * 2) for field in fields), ("EXEC",)])
    assert written == [1] * len(fields)
    *_, read = redis.pipeline([("MULTI",), *(("HGET", key, field) for field in fields), ("EXEC",)])
    assert read == [field * 2 for field in fields]


@pytest.mark.slow
def test_a_multi_has_20000_commands_on_the_largest_record(redis: RespConnection, key: str) -> None:
    fields = names(128)
    assert redis("HSET", key, *(word for field in fields for word in (field, "v" * 100))) == 128
    commands = [("HSET", key, fields[number % 128], f"{number:0100}") for number in range(20_000)]
    assert redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1] == [0] * 20_000
    assert redis.pipeline([("MULTI",), *[("HSTRLEN", key, fields[0])] * 20_000, ("EXEC",)])[-1] == [100] * 20_000


def test_a_script_sets_2000_fields(redis: RespConnection, key: str) -> None:
    script = "for i = 1, 2000 do redis.call('hset', KEYS[1], 'field' .. i, 'value') end return 1"
    assert redis.pipeline([("EVAL", script, 1, key), ("HLEN", key)]) == [1, 2000]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ADDING)
def test_the_value_limit_holds_for_an_element(redis: RespConnection, key: str, kind: str, value_max: int) -> None:
    members = [b"x" * (value_max - 100), b"y" * 1000]
    for member in members:
        redis(*adding(kind, key, [member]))
    assert_error(redis(*adding(kind, key, [b"small", b"z" * (value_max + 1)])), "ERR", "--value-max", str(value_max))
    assert [members_of(redis, kind, key) == members] == [True]
    assert redis("DEL", key) == 1


@pytest.mark.parametrize("kind", SCANNING)
def test_a_walk_has_pages_and_finds_all_that_stays(redis: RespConnection, key: str, kind: str) -> None:
    staying, leaving, coming = (names(1000, prefix) for prefix in (b"stays", b"leaves", b"comes"))
    assert redis(*adding(kind, key, staying + leaving)) == 2000
    cursor, pages = 0, []
    while cursor != b"0":
        cursor, page = redis(SCANNING[kind], key, cursor, "COUNT", 50)
        first = 40 * len(pages) % 1000
        pages.append(names_in(kind, page))
        redis.pipeline([(REMOVING[kind], key, *leaving[first : first + 40]), adding(kind, key, coming[first:][:40])])
    found = sum(pages, [])
    assert set(staying) <= set(found) <= {*staying, *leaving, *coming}
    assert len(found) == len(set(found))
    assert max(map(len, pages)) <= 200


def test_a_higher_value_limit_makes_no_page_larger(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--value-max", "8MiB"))
    assert redis(*adding("hash", "large", names(1100, b"x" * 1000))) == 1100
    cursor, page = redis("HSCAN", "large", 0)
    assert cursor != b"0" and len(page) < 100


@pytest.mark.slow
@pytest.mark.parametrize("kind", PICKING)
def test_picks_are_members(redis: RespConnection, key: str, kind: str) -> None:
    members = set(names(300))
    assert redis(*adding(kind, key, members)) == 300
    for count in (1, 10, 299, 300, 301):
        picked = redis(PICKING[kind], key, count)
        assert len(set(picked) & members) == len(picked) == min(count, 300)
    assert set(redis(PICKING[kind], key, -60_000)) == members


def test_spop_empties_a_large_set(redis: RespConnection, key: str) -> None:
    assert redis(*adding("set", key, names(1000))) == 1000
    popped = [redis("SPOP", key), *redis("SPOP", key, 10), *redis("SPOP", key, 900), *redis("SPOP", key, 900)]
    assert (sorted(popped), redis("EXISTS", key)) == (names(1000), 0)


@pytest.mark.parametrize("kind", ADDING)
def test_a_copy_has_its_own_members(redis: RespConnection, key: str, kind: str) -> None:
    copy, members = f"{key}:copy", names(1000)
    assert redis.pipeline([adding(kind, key, members), ("COPY", key, copy)]) == [1000, 1]
    redis.pipeline([adding(kind, copy, [b"new"]), ("RENAME", copy, f"{copy}2"), ("RENAME", f"{copy}2", copy)])
    assert members_of(redis, kind, key) == members
    assert redis.pipeline([("SET", key, "1"), (COUNTING[kind], copy)]) == ["OK", 1001]
    assert members_of(redis, kind, copy) == [*members, b"new"]


@pytest.mark.parametrize("kind", ADDING)
def test_a_dropped_transaction_leaves_the_pages_as_they_were(redis: RespConnection, key: str, kind: str) -> None:
    members = names(1000)
    assert redis(*adding(kind, key, members)) == 1000
    changes = [adding(kind, key, names(1000, b"new")), ("DEL", key), adding(kind, key, names(500, b"newer"))]
    *_, dropped = redis.pipeline([("MULTI",), *changes, ("EVAL", REFUSED_AT_ONCE, 0), ("EXEC",)])
    assert_error(dropped, "EXECABORT")
    assert members_of(redis, kind, key) == members


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "command", "instead"),
    [
        ("hash", ["HGETALL"], "HSCAN"),
        ("set", ["SMEMBERS"], "SSCAN"),
        ("list", ["LRANGE", 0, -1], "smaller"),
        ("list", ["LPOP", 1000], "smaller"),
        ("zset", ["ZRANGE", 0, -1], "smaller"),
        ("zset", ["ZPOPMIN", 1000], "smaller"),
    ],
)
def test_a_refusal_names_the_limit_and_the_remedy(
    start_server: Start, connect_redis: Connect, kind: str, command: list[Any], instead: str
) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--memory-budget", "32MiB"))
    for number in range(10):
        redis(*adding(kind, "large", [b"%02d" % number + b"x" * 1_000_000]))
    assert_error(redis(command[0], "large", *command[1:]), "ERR", "bytes", instead)
    assert redis(COUNTING[kind], "large") == 10


@pytest.mark.parametrize("sizes", [(600, 700), (40, 2000), (2000, 40), (129, 129)], ids=str)
def test_combinations_of_any_sizes(redis: RespConnection, key: str, seeded: Random, sizes: tuple[int, int]) -> None:
    """A source is walked or searched, by its size. Some names fill a page, and some begin alike."""
    pool = [b"%b%d" % (b"n" * seeded.choices([0, 9, 3000], [50, 50, 1])[0], number) for number in range(2500)]
    first, second = ({name: seeded.randrange(9) for name in seeded.sample(pool, size)} for size in sizes)
    sets, scored, target = (f"{key}:s1", f"{key}:s2"), (f"{key}:z1", f"{key}:z2"), f"{key}:target"
    for members, set_key, scored_key in zip((first, second), sets, scored, strict=True):
        redis("SADD", set_key, *members)
        redis("ZADD", scored_key, *(word for name, score in members.items() for word in (score, name)))
    results = {"INTER": first.keys() & second.keys(), "UNION": first.keys() | second.keys()}
    for how, wanted in (results | {"DIFF": first.keys() - second.keys()}).items():
        assert sorted(redis(f"S{how}", *sets)) == sorted(wanted)
        assert redis(f"S{how}STORE", target, *sets) == len(wanted)
        assert redis("SMISMEMBER", target, *pool) == [name in wanted for name in pool]
        scores = {name: first.get(name, 0) + second.get(name, 0) for name in wanted}
        ranked = sorted(wanted, key=lambda name: (scores[name], name))  # noqa: B023
        assert redis(f"Z{how}STORE", target, 2, *scored) == len(wanted)
        assert redis("ZRANGE", target, 0, -1) == ranked
        assert redis.pipeline([("ZRANK", target, name) for name in ranked]) == list(range(len(ranked)))
    for limit in (1, 5, len(results["INTER"]), 2500, 2**63 - 1):
        count = min(limit, len(results["INTER"]))
        assert redis("SINTERCARD", 2, *sets, "LIMIT", limit) == count
        assert redis("ZINTERCARD", 2, scored[0], sets[1], "LIMIT", limit) == count
