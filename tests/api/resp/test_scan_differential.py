"""Every page of a scan looks as far as COUNT says, and no key is left out silently."""

import hashlib
from typing import Any

import pytest

from support.metrics import fetch_metrics
from support.pubsub import Sides, own_sides
from support.resp import RespConnection
from support.resp_checks import Connect, assert_error, fill

WAYS = ["alone", "multi"]
ADDING = {"SSCAN": ("SADD",), "HSCAN": ("HSET",), "ZSCAN": ("ZADD",)}


def ask(redis: RespConnection, way: str, *command: object) -> Any:
    if way == "alone":
        return redis(*command)
    if way == "multi":
        return redis.pipeline([("MULTI",), command, ("EXEC",)])[2][0]
    return redis(way, "return redis.call(unpack(ARGV))", 0, *command)


def add(redis: RespConnection, scan: str, key: str, members: list[bytes]) -> None:
    for at in range(0, len(members), 2500):
        part = members[at : at + 2500]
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


@pytest.mark.parametrize("options", [("MATCH", "cache:*"), ("COUNT", 7990)], ids=["match", "all"])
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


def test_a_script_can_pass_several_arguments_for_each_key(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    script = """
        local cursor, added = '0', 0
        repeat
            local page, words = redis.call('SCAN', cursor, 'MATCH', KEYS[1] .. ':*', 'COUNT', ARGV[1]), {}
            cursor = page[1]
            for i, name in ipairs(page[2]) do words[2 * i - 1], words[2 * i] = 0, name end
            if #words > 0 then added = added + select(2, pcall(redis.call, 'ZADD', KEYS[1], unpack(words))) end
        until cursor == '0'
        return added"""
    redis = connect_redis(own_pair.sending)
    fill(redis, [f"{key}:{number}" for number in range(9000)])
    assert redis("EVAL", script, 1, key, 3500) == 9000


@pytest.mark.parametrize("way", ["alone", "EVAL"])
def test_one_scan_returns_all_keys(either: Sides, connect_redis: Connect, key: str, way: str) -> None:
    redis = connect_redis(either.sending)
    names = [f"{key}:{number:05}".encode() for number in range(5000)]
    fill(redis, names)
    cursor, found = ask(redis, way, "SCAN", 0, "MATCH", f"{key}:*", "COUNT", 1_000_000)
    assert (cursor, sorted(found)) == (b"0", names)


@pytest.mark.parametrize("way", ["alone", "EVAL"])
def test_count_holds_on_every_page(own_pair: Sides, connect_redis: Connect, key: str, way: str) -> None:
    redis = connect_redis(own_pair.sending)
    names = [f"{key}:{number:05}".encode() for number in range(30_000)]
    fill(redis, names[:6000])
    add(redis, "SSCAN", key, names)
    for scan, stored, count in (("SCAN",), names[:6000], 2500), (("SSCAN", key), names, 12_000):
        cursor, pages = 0, []
        while cursor != b"0":
            cursor, page = ask(redis, way, *scan, cursor, "MATCH", f"{key}:*", "COUNT", count)
            pages.append(page)
        assert len(pages) == 3 and all(count <= len(page) < count + 20 for page in pages[:2]), scan
        assert sorted(name for page in pages for name in page) == stored


def test_large_values_end_a_later_page_only_after_count(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(own_pair.sending)
    fill(redis, [f"{key}:a:{number}" for number in range(1000)])
    assert [redis("SET", f"{key}:b:{number}", bytes(300_000)) for number in range(40)] == ["OK"] * 40
    cursor, _ = redis("SCAN", 0, "MATCH", f"{key}:*")
    assert len(redis("SCAN", cursor, "MATCH", f"{key}:*", "COUNT", 1000)[1]) == 40
    found = redis("SCAN", cursor, "MATCH", f"{key}:*")[1]
    assert len(found) < 20 if own_pair.is_one else len(found) == 40, "a SQL store lists keys without their values"


@pytest.mark.parametrize("count", [3, 512])
def test_a_small_set_of_integers_is_in_numeric_order(either: Sides, connect_redis: Connect, key: str, count) -> None:
    redis = connect_redis(either.sending)
    members = [b"%d" % number for number in (-(2**63), -10, -9, *range(0, 3 * count, 3))][: count - 1] + [b"%d" % 2**62]
    assert redis("SADD", key, *reversed(members)) == count
    for read in ("SMEMBERS", key), ("SUNION", key), ("SINTER", key, key), ("SDIFF", key), ("SRANDMEMBER", key, count):
        assert redis(*read) == ask(redis, "EVAL", *read) == members, read
    assert redis.pipeline([("SSCAN", key, 0), ("SPOP", key, count)]) == [[b"0", members], members]


@pytest.mark.slow
def test_a_first_page_on_sql_has_a_bounded_cost(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(own_pair.sending)
    members = [b"%040d" % number for number in range(150_000)]
    add(redis, "SSCAN", key, members)
    cursor, found = redis("SSCAN", key, 0, "MATCH", "*000", "COUNT", 10_000_000)
    assert (cursor == b"0") == own_pair.is_one
    while cursor != b"0":
        cursor, page = redis("SSCAN", key, cursor, "MATCH", "*000", "COUNT", 10_000_000)
        found += page
    assert sorted(found) == members[::1000]


@pytest.mark.slow
def test_a_page_that_fits_is_not_shortened(connect_redis: Connect) -> None:
    with own_sides("--memory-budget", "256MiB") as sides:
        redis = connect_redis(sides.sending)
        for at in range(0, 6000, 500):
            assert redis("HSET", "h", *(word for field in range(at, at + 500) for word in (field, bytes(5000)))) == 500
        for way in "alone", "multi":
            cursor, page = ask(redis, way, "HSCAN", "h", 0, "COUNT", 10_000)
            assert (cursor, len(page)) == (b"0", 12_000), way


@pytest.mark.parametrize("scan", ADDING)
def test_a_script_can_unpack_each_page_of_members(own_pair: Sides, connect_redis: Connect, key: str, scan: str) -> None:
    """A pattern leaves few enough of 10,000 members."""
    script = "local page = redis.call(unpack(ARGV)) return {page[1], {unpack(page[2])}}"
    redis = connect_redis(own_pair.sending)
    members = [b"%05d" % number for number in range(30_000)]
    add(redis, scan, key, members)
    cursor, found = 0, []
    while cursor != b"0":
        answer = redis("EVAL", script, 0, scan, key, cursor, "MATCH", "*[012]", "COUNT", 10_000)
        assert isinstance(answer, list), answer
        cursor = answer[0]
        found += answer[1][:: 1 if scan == "SSCAN" else 2]
    assert sorted(found) == [member for member in members if member[-1] in b"012"]


@pytest.mark.parametrize("scan", ADDING)
def test_a_page_fits_the_limit_of_answers(connect_redis: Connect, scan: str) -> None:
    members = [b"%0200d" % number for number in range(15_000)]
    with own_sides("--memory-budget", "32MiB", "--value-max", "1MiB") as sides:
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
        pages = redis.pipeline([("MULTI",), *[(scan, "large", 0, "COUNT", 1_000_000)] * 14, ("EXEC",)])[-1]
        assert isinstance(pages, list) and all(page for _, page in pages)


@pytest.mark.slow
@pytest.mark.parametrize("scan", ["SCAN", "SSCAN"])
def test_a_count_beyond_the_budget_gives_shorter_pages(connect_redis: Connect, scan: str) -> None:
    names = [b"%0900d" % number for number in range(60_000)]
    with own_sides("--memory-budget", "64MiB", "--value-max", "1MiB") as sides:
        redis = connect_redis(sides.sending)
        for at in range(0, len(names), 1000):
            part = names[at : at + 1000]
            fill(redis, part) if scan == "SCAN" else add(redis, scan, "set", part)
        for way in ["alone", "EVAL"] if scan == "SCAN" else WAYS:
            cursor, pages = 0, []
            while cursor != b"0":
                cursor, page = ask(redis, way, scan, *["set"] * (scan != "SCAN"), cursor, "COUNT", 2**62)
                pages.append(page)
            assert len(pages) > 1 and min(map(len, pages[:-1])) >= 1000, way
            assert sorted(name for page in pages for name in page) == names, way


@pytest.mark.parametrize("way", [*WAYS, "EVAL"])
def test_a_pattern_that_a_long_name_may_match_is_an_error(connect_redis: Connect, way: str) -> None:
    name = b"cache:" + b"x" * 1208 + b":user:7"
    short_form = name[:940] + b"#" + hashlib.sha256(name).hexdigest().encode()
    with own_sides() as sides:
        server, redis = sides.sending, connect_redis(sides.sending)
        fill(redis, [name])
        for pattern in ("*", "cache:*", "*xx*", "[bc]?che:**", short_form):
            assert ask(redis, way, "KEYS", pattern) == [short_form]
        for pattern in ("other:*:user:7", "cache", "cache:?", "?ther:*:7", "cache:[^x]*:7"):
            assert ask(redis, way, "KEYS", pattern) == []
        assert ask(redis, way, "SCAN", 0, "MATCH", "*:7", "TYPE", "hash") == [b"0", []]
        assert fetch_metrics(server.address).total("armazem_limit_refusals_total") == 0
        for pattern in ("cache:*:user:7", "*user*", "*x", "*x[x*", name[:1000] + b"*"):
            assert_error(ask(redis, way, "KEYS", pattern), "ERR the pattern cannot be matched")
            assert_error(ask(redis, way, "SCAN", 0, "MATCH", pattern), "ERR the pattern cannot be matched")
        assert fetch_metrics(server.address).total("armazem_limit_refusals_total") > 0
