"""A request above a limit gets an error that names the limit, and its connection stays usable."""

import pytest

from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, held_bytes

BYTES = "ERR a request may have 8388608 bytes (--memory-budget), but this one has at least"
SMALL_BUDGET = (*REDIS_PORT, "--memory-budget", "32MiB")
TOO_LARGE = {
    "value": (lambda key: ("SET", key, b"x" * 10_000_000, "EX", 100), BYTES),
    "value-of-commands": (lambda key: ("SET", key, encode("DEL", key) * 200_000), BYTES),
    "many-values": (lambda key: ("MSET", *[key, b"x" * 100_000] * 100), BYTES),
    "name": (lambda key: (b"x" * 9 * MiB, key), BYTES),
    "arguments": (lambda key: ("DEL", *[key, ""] * 70_000), "ERR a request may have 131072 arguments"),
}


@pytest.fixture
def redis(start_server: Start, connect_redis: Connect) -> RespConnection:
    return connect_redis(start_server(*SMALL_BUDGET))


@pytest.mark.slow
@pytest.mark.parametrize("kind", TOO_LARGE)
def test_the_rest_of_the_pipeline_runs(redis: RespConnection, key: str, kind: str) -> None:
    command, error = TOO_LARGE[kind]
    before, first, second, after = redis.pipeline([("INCR", key), command(key), command(key), ("INCR", key)])
    assert_error(first, error)
    assert (before, second, after) == (1, first, 2)


def test_a_transaction_with_it_has_no_effect(redis: RespConnection, key: str) -> None:
    answers = redis.pipeline([("MULTI",), ("INCR", key), ("SET", key, b"x" * 9 * MiB), ("INCR", key), ("EXEC",)])
    assert_error(answers[2], BYTES)
    assert_error(answers[4], "EXECABORT")
    answers = redis.pipeline([("WATCH", *[b"x" * MiB] * 9), ("MULTI",), ("INCR", key), ("EXEC",)])
    assert_error(answers[0], BYTES)
    assert (answers[3], redis("GET", key)) == (NULL_ARRAY, NULL)


def test_it_is_not_kept_in_memory(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*SMALL_BUDGET)
    redis, piece = connect_redis(server), b"x" * MiB
    redis.send(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (64 * MiB))
    for _ in range(64):
        redis.send(piece)
    assert held_bytes(server.address) <= MiB
    redis.send(b"\r\n")
    assert_error(redis.read(), BYTES)


def test_it_has_no_more_time_than_another_request(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*SMALL_BUDGET, "--body-timeout", "300ms"))
    redis.send(b"*2\r\n$4\r\nECHO\r\n$10000000\r\nxx")
    assert redis.rest() == b""
