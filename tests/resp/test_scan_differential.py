"""A large COUNT is honoured on every path that scans, as far as the memory allows."""

import hashlib
import itertools
from typing import Any

import pytest

from support.metrics import fetch_metrics
from support.pubsub import Sides, own_sides
from support.resp import RespConnection
from support.resp_checks import Connect, fill, log_lines

WAYS = ["alone", "multi", "EVAL", "EVAL_RO"]
ADDING = {"SSCAN": ("SADD",), "HSCAN": ("HSET",), "ZSCAN": ("ZADD",)}


def ask(redis: RespConnection, way: str, *command: object) -> Any:
    if way == "alone":
        return redis(*command)
    if way == "multi":
        return redis.pipeline([("MULTI",), command, ("EXEC",)])[2][0]
    return redis(way, "return redis.call(unpack(ARGV))", 0, *command)


def add(redis: RespConnection, scan: str, key: str, members: list[bytes]) -> None:
    for at in range(0, len(members), 5000):
        part = members[at : at + 5000]
        words = {"SSCAN": part, "HSCAN": [w for m in part for w in (m, 1)], "ZSCAN": [w for m in part for w in (1, m)]}
        assert redis(*ADDING[scan], key, *words[scan]) == len(part)


def test_one_scan_finds_all_keys(either: Sides, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(either.sending)
    names = [f"{key}:{number}:{'old' if number % 100 == 0 else 'new'}".encode() for number in range(3000)]
    fill(redis, names)
    for way in WAYS:
        cursor, found = ask(redis, way, "SCAN", 0, "MATCH", f"{key}:*:old", "COUNT", 1_000_000)
        assert (cursor, sorted(found)) == (b"0", sorted(names[::100])), way


@pytest.mark.parametrize("scan", ADDING)
def test_one_scan_finds_all_members(either: Sides, connect_redis: Connect, key: str, scan: str) -> None:
    redis = connect_redis(either.sending)
    members = [b"%040d" % number for number in range(35_000)]
    add(redis, scan, key, members)
    for way in WAYS:
        cursor, found = ask(redis, way, scan, key, 0, "MATCH", "*000", "COUNT", 1_000_000)
        assert (cursor, sorted(found[:: 1 if scan == "SSCAN" else 2])) == (b"0", members[::1000]), way


@pytest.mark.parametrize("options", [("MATCH", "cache:*", "COUNT", 10_000), ("COUNT", 7500)], ids=["match", "all"])
def test_a_script_can_unpack_each_page_of_keys(connect_redis: Connect, options: tuple[object, ...]) -> None:
    script = """
        local cursor, deleted = '0', 0
        repeat
            local page = redis.call('SCAN', cursor, unpack(ARGV))
            cursor = page[1]
            if #page[2] > 0 then deleted = deleted + redis.call('DEL', unpack(page[2])) end
        until cursor == '0'
        return deleted"""
    with own_sides("--script-time", "30s") as sides:
        redis = connect_redis(sides.sending)
        fill(redis, [f"cache:{number}" for number in range(10_000)])
        assert redis("EVAL", script, 0, *options) == 10_000


def test_only_a_script_gets_a_shorter_page_of_keys(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(own_pair.sending)
    names = [f"{key}:{number:04}".encode() for number in range(9000)]
    fill(redis, names)
    options = ("MATCH", f"{key}:*", "COUNT", 1_000_000)
    for way in ("alone", "multi", "EVAL_RO"):
        assert ask(redis, way, "SCAN", 0, *options) == [b"0", names], way
    cursor, first = ask(redis, "EVAL", "SCAN", 0, *options)
    assert first == names[:7900]
    assert ask(redis, "EVAL", "SCAN", cursor, *options) == [b"0", names[7900:]]


@pytest.mark.parametrize("scan", ADDING)
def test_a_script_can_unpack_each_page_of_members(own_pair: Sides, connect_redis: Connect, key: str, scan: str) -> None:
    """A pattern leaves few enough of 10,000 members, but too many of all."""
    script = "local page = redis.call(unpack(ARGV)) return {page[1], {unpack(page[2])}}"
    redis = connect_redis(own_pair.sending)
    members = [b"%05d" % number for number in range(30_000)]
    add(redis, scan, key, members)
    cursor, found = 0, []
    while cursor != b"0":
        answer = redis("EVAL", script, 0, scan, key, cursor, "MATCH", "*[012]", "COUNT", 1_000_000)
        assert isinstance(answer, list), answer
        cursor = answer[0]
        found += answer[1][:: 1 if scan == "SSCAN" else 2]
    assert sorted(found) == [member for member in members if member[-1] in b"012"]


@pytest.mark.parametrize("scan", ADDING)
def test_a_page_fits_the_limit_of_answers(connect_redis: Connect, scan: str) -> None:
    members = [b"%0200d" % number for number in range(15_000)]
    with own_sides("--answer-bytes", "4MiB", "--value-max", "1MiB") as sides:
        redis = connect_redis(sides.sending)
        add(redis, scan, "large", members)
        for way in WAYS:
            cursor, found = 0, []
            while cursor != b"0":
                answer = ask(redis, way, scan, "large", cursor, "COUNT", 1_000_000)
                assert isinstance(answer, list), (way, answer)
                cursor = answer[0]
                found += answer[1][:: 1 if scan == "SSCAN" else 2]
            assert sorted(found) == members, way
        pages = redis.pipeline([("MULTI",), *[(scan, "large", 0, "COUNT", 1_000_000)] * 4, ("EXEC",)])[-1]
        assert isinstance(pages, list) and all(page for _, page in pages)


@pytest.mark.parametrize("count", [10, 1_000_000])
def test_a_page_of_keys_fits_the_limit_of_answers(connect_redis: Connect, count: int) -> None:
    """As in 0.5.0, a transaction that only reads gets all remaining keys if they fit."""
    names = [b"%0200d" % number for number in range(15_000)]
    with own_sides("--answer-bytes", "2MiB", "--value-max", "1MiB") as sides:
        redis = connect_redis(sides.sending)
        for at in range(0, len(names), 1000):
            fill(redis, names[at : at + 1000])
        for way in ("multi", "EVAL_RO"):
            assert ask(redis, way, "SCAN", 0, "MATCH", "*0", "COUNT", count) == [b"0", names[::10]], way
        for ways in (["multi"], ["EVAL_RO"], WAYS[::-1]):
            cursor, found = 0, []
            for way in itertools.cycle(ways):
                cursor, page = ask(redis, way, "SCAN", cursor, "COUNT", count)
                found += page
                assert found == names[: len(found)] and (cursor == b"0" or len(page) >= min(count, 2000)), way
                if cursor == b"0":
                    break
            assert found == names, ways
        once = redis.pipeline([("MULTI",), ("INCR", "once"), ("SCAN", 0, "COUNT", count), ("EXEC",), ("GET", "once")])
        assert once[-2][0] == 1 and once[-1] == b"1"


@pytest.mark.slow
@pytest.mark.parametrize("scan", ["SCAN", "SSCAN"])
def test_a_count_beyond_the_budget_gives_shorter_pages(connect_redis: Connect, scan: str) -> None:
    names = [b"%0900d" % number for number in range(60_000)]
    with own_sides("--memory-budget", "64MiB", "--value-max", "1MiB") as sides:
        redis = connect_redis(sides.sending)
        for at in range(0, len(names), 1000):
            part = names[at : at + 1000]
            fill(redis, part) if scan == "SCAN" else add(redis, scan, "set", part)
        for way in WAYS:
            cursor, pages = 0, []
            while cursor != b"0":
                cursor, page = ask(redis, way, scan, *["set"] * (scan != "SCAN"), cursor, "COUNT", 2**62)
                pages.append(page)
            assert len(pages) > 1 and min(map(len, pages[:-1])) >= 1000, way
            assert sorted(name for page in pages for name in page) == names, way


@pytest.mark.parametrize("way", ["alone", "EVAL"])
def test_a_pattern_that_a_long_name_may_match_is_reported(connect_redis: Connect, way: str) -> None:
    name = b"cache:" + b"x" * 1208 + b":user:7"
    short_form = name[:940] + b"#" + hashlib.sha256(name).hexdigest().encode()
    with own_sides() as sides:
        server, redis = sides.sending, connect_redis(sides.sending)
        fill(redis, [name])
        for pattern in ("*", "cache:*", "*xx*", short_form):
            assert ask(redis, way, "KEYS", pattern) == [short_form]
        for pattern in ("other:*:user:7", "cache"):
            assert ask(redis, way, "KEYS", pattern) == []
        assert fetch_metrics(server.address).total("armazem_limit_refusals_total") == 0
        assert ask(redis, way, "KEYS", "cache:*:user:7") == []
        assert fetch_metrics(server.address).total("armazem_limit_refusals_total") > 0
        server.stop()
        assert [line for line in log_lines(server) if "may be missing" in line.get("error", "")]
