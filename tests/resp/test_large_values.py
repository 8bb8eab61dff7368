"""Commands that are short, but make the store read or compare many bytes."""

import time

from support.metrics import fetch_metrics
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error

NAMES = [f"large/{number}" for number in range(32)]


def store_large_values(redis: RespConnection) -> None:
    for name in NAMES:
        assert redis("SET", name, b"x" * MiB) == "OK"


def test_flushdb_lets_others_write_between_its_steps(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    redis = connect_redis(server)
    store_large_values(redis)
    before = fetch_metrics(server.address).value("armazem_store_batches_total")
    assert redis.pipeline([("FLUSHDB",), ("DBSIZE",)]) == ["OK", 0]
    assert fetch_metrics(server.address).value("armazem_store_batches_total") - before >= len(NAMES) / 4


def test_a_client_pays_for_values_that_its_writes_only_look_at(start_server: Start, connect_redis: Connect) -> None:
    """Each command is charged 33 ms for 32 MiB, and a client may be 5 ms in debt."""
    redis = connect_redis(start_server(*REDIS_PORT))
    store_large_values(redis)
    pairs = [word for name in NAMES for word in (name, "1")]
    begun = time.monotonic()
    assert [redis("MSETNX", *pairs) for _ in range(21)] == [0] * 21
    assert time.monotonic() - begun >= 20 * 0.028


def test_long_members_count_as_work(redis: RespConnection, key: str) -> None:
    members = [b"x" * 100_000 + end for end in (b"a", b"b")]
    assert redis("SADD", key, *members) == 2
    assert redis("SINTERSTORE", f"{key}:result", *[key] * 100) == 2
    assert_error(redis("SINTERSTORE", f"{key}:result", *[key] * 2000), "ERR the command reads or writes more bytes")
