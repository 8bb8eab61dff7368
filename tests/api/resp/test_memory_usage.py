"""MEMORY USAGE, which asynq needs for the figures of a queue."""

import pytest

from support.large_collections import TYPES, fill
from support.resp import NULL, RespConnection
from support.resp_checks import assert_error


def test_a_string_counts_its_name_and_its_value(redis: RespConnection, key: str) -> None:
    assert redis("MEMORY", "USAGE", key) == NULL
    assert redis("SET", key, "x" * 1000) == "OK"
    assert redis("MEMORY", "USAGE", key) == len(key) + 1000
    assert redis("EVAL", "return redis.call('memory', 'usage', ARGV[1])", 0, key) == len(key) + 1000


@pytest.mark.parametrize("count", [10, 3000])
@pytest.mark.parametrize("kind", TYPES)
def test_a_collection_counts_its_members(redis: RespConnection, key: str, kind: str, count: int) -> None:
    fill(redis, key, kind, count)
    assert 100 * count < redis("MEMORY", "USAGE", key) - len(key) < 115 * count


def test_a_stream_counts_its_entries(redis: RespConnection, key: str) -> None:
    redis.pipeline([("XADD", key, "*", "field", "x" * 1000)] * 300)
    assert 300_000 < redis("MEMORY", "USAGE", key) < 315_000


def test_more_samples_give_a_better_estimate(redis: RespConnection, key: str) -> None:
    assert redis("RPUSH", key, *["a"] * 5, *["b" * 99] * 495) == 500
    assert redis("MEMORY", "USAGE", key) == len(key) + 500 * 2
    assert redis("MEMORY", "USAGE", key, "SAMPLES", 0) == len(key) + 5 * 2 + 495 * 100


def test_bad_arguments_get_the_errors_of_redis(redis: RespConnection, key: str) -> None:
    assert_error(redis("MEMORY", "USAGE"), "ERR wrong number of arguments for 'memory|usage'")
    assert_error(redis("MEMORY", "USAGE", key, "SAMPLES"), "ERR syntax error")
    assert_error(redis("MEMORY", "USAGE", key, "SAMPLES", -1), "ERR syntax error")
    assert_error(redis("MEMORY", "USAGE", key, "SAMPLES", "many"), "ERR value is not an integer")
    assert_error(redis("MEMORY", "DOCTOR"), "ERR unknown subcommand")
