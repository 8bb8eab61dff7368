"""A page of a scan fits into a script, and a costly pattern still finds its member."""

import pytest

from support.resp import RespConnection


@pytest.mark.parametrize("elements", [7000, 7998, 20_000])
@pytest.mark.parametrize(("add", "scan", "count"), [("SADD", "SSCAN", "SCARD"), ("HSET", "HSCAN", "HLEN")])
def test_a_script_can_unpack_a_page(redis: RespConnection, key: str, elements, add, scan, count) -> None:
    redis(add, key, *range(elements))
    script = f"return redis.call('{add}', KEYS[2], unpack(redis.call('{scan}', KEYS[1], 0)[2]))"
    assert redis("EVAL", script, 2, key, f"{key}:copy") == redis(count, f"{key}:copy") > 0


@pytest.mark.parametrize("pattern", ["*0000000000000000777", "*[0123456789abcdef][0123456789abcdef]000777"])
def test_a_costly_pattern_finds_its_member(redis: RespConnection, key: str, pattern: str) -> None:
    redis("SADD", key, *(b"%0200d" % number for number in range(5000)))
    cursor, found = None, []
    while cursor != b"0":
        cursor, page = redis("SSCAN", key, cursor or 0, "MATCH", pattern)
        found += page
    assert found == [b"%0200d" % 777]
