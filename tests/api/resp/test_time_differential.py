"""TIME moves as in Redis: a later command or script sees a later microsecond."""

import itertools
from typing import Any

import pytest

from support.metrics import fetch_metrics
from support.pubsub import Sides
from support.resp import RespConnection
from support.resp_checks import Connect, fill

LIMITER = """
local key = KEYS[1] or ARGV[1]
local now = redis.call('TIME')
if redis.call('ZCARD', key) >= 15 then return 0 end
redis.call('ZADD', key, now[1], now[1] .. ':' .. now[2])
return 1
"""
NOTE_TIME = """
local now = redis.call('TIME')
return redis.call('RPUSH', KEYS[1] or ARGV[1], now[1] .. string.format('%06d', now[2]))
"""
key_counts = pytest.mark.parametrize("key_count", [1, 0], ids=["declared", "undeclared"])


def microsecond(answer: Any) -> int:
    assert 0 <= int(answer[1]) < 1_000_000
    return int(answer[0]) * 1_000_000 + int(answer[1])


def assert_increasing(times: list[int]) -> None:
    assert [pair for pair in itertools.pairwise(times) if pair[0] >= pair[1]] == []


@key_counts
@pytest.mark.parametrize(("clients", "pipelined"), [(1, 1), (16, 1), (100, 1), (1, 100), (16, 25)])
def test_a_limiter_admits_exactly_its_limit(
    either: Sides, key: str, key_count: int, clients: int, pipelined: int
) -> None:
    def ask(redis: RespConnection, _: int) -> int:
        rounds = range(max(1, 100 // (clients * pipelined)))
        return sum(sum(redis.pipeline([("EVAL", LIMITER, key_count, key)] * pipelined)) for _ in rounds)

    assert sum(either.at_once(clients, ask)) == 15


@key_counts
def test_the_scripts_of_a_key_see_increasing_times(
    either: Sides, connect_redis: Connect, key: str, key_count: int
) -> None:
    either.at_once(8, lambda redis, _: [redis.pipeline([("EVAL", NOTE_TIME, key_count, key)] * 4) for _ in range(25)])
    times = [int(one) for one in connect_redis(either.sending)("LRANGE", key, 0, -1)]
    assert len(times) == 800
    assert_increasing(times)


def test_so_do_those_that_find_the_key_through_a_long_chain(either: Sides, connect_redis: Connect, key: str) -> None:
    script = f"for _ = 1, 6 do ARGV[1] = redis.call('GET', ARGV[1]) end {NOTE_TIME}"

    def follow_own_chains(redis: RespConnection, client: int) -> None:
        for turn in range(30):
            links = [f"{key}:{client}:{turn}:{depth}" for depth in range(6)]
            redis("MSET", *(word for pair in zip(links, [*links[1:], key], strict=True) for word in pair))
            redis("EVAL", script, 0, links[0])

    either.at_once(8, follow_own_chains)
    times = [int(one) for one in connect_redis(either.sending)("LRANGE", key, 0, -1)]
    assert len(times) == 240
    assert_increasing(times)


def test_one_client_sees_increasing_times_in_every_way(either: Sides, connect_redis: Connect) -> None:
    connections = connect_redis(either.listening), connect_redis(either.sending)
    ways = [("TIME",), ("EVAL", "return redis.call('TIME')", 0), ("EVAL_RO", "return redis.call('TIME')", 0)]
    assert_increasing([microsecond(redis(*way)) for _ in range(30) for way in ways for redis in connections])


def test_each_time_of_a_pipeline_or_transaction_has_its_own(own_pair: Sides, connect_redis: Connect) -> None:
    """Redis can be fast enough to answer two of them in one microsecond."""
    redis = connect_redis(own_pair.sending)
    answers = redis.pipeline([("TIME",)] * 3000) + redis.pipeline([("MULTI",), *[("TIME",)] * 3000, ("EXEC",)])[-1]
    assert_increasing([microsecond(answer) for answer in [*answers, connect_redis(own_pair.listening)("TIME")]])


def test_a_script_can_name_a_key_by_its_time(either: Sides, key: str) -> None:
    """On SQL, it runs again for that key, and must then see the same time."""
    script = "local now = redis.call('TIME') return redis.call('INCR', ARGV[1] .. now[1] .. ':' .. now[2])"
    assert either.at_once(1, lambda redis, _: redis.pipeline([("EVAL", script, 0, key)] * 50)) == [[1] * 50]


def test_a_script_that_picks_stored_keys_by_its_time_needs_few_passes(
    own_pair: Sides, connect_redis: Connect, key: str
) -> None:
    """On SQL, each pass locks further keys. If that always moved the time, the next pass would want others."""
    script = """
        math.randomseed(tonumber(redis.call('TIME')[2]))
        for i = 1, 5 do redis.call('INCR', ARGV[1] .. math.random(2000)) end
        return 1"""
    redis = connect_redis(own_pair.sending)
    fill(redis, [f"{key}{number}" for number in range(1, 2001)])

    def void_passes() -> float:
        return 0 if own_pair.is_one else fetch_metrics(own_pair.sending.address).total("armazem_sql_void_passes_total")

    before = void_passes()
    assert redis("EVAL", script, 0, key) == 1
    assert void_passes() - before <= 10


def test_it_stands_still_in_a_script_and_is_the_clock_of_expiry(
    own_pair: Sides, connect_redis: Connect, key: str
) -> None:
    script = """
        local before = redis.call('TIME')
        redis.call('SET', KEYS[1], 1, 'PX', 5000)
        for i = 1, 1e6 do end
        return {before, redis.call('TIME'), redis.call('PEXPIRETIME', KEYS[1]) - 5000}"""
    before, after, written_ms = connect_redis(own_pair.sending)("EVAL", script, 1, key)
    assert before == after
    assert microsecond(before) // 1000 == written_ms
