"""RANDOMKEY, which draws among a few pages of keys, and WAIT, which counts no replica."""

import pytest

from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, fill
from support.wait import until


def test_randomkey_draws_the_live_keys_of_its_database(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT))
    names = {b"", b"a", b"\xff\x00"}
    redis.pipeline([("SET", "brief", 1, "PX", 1), ("SELECT", 2), ("SET", "other", 1), ("SELECT", 1)])
    assert redis("RANDOMKEY") == NULL
    fill(redis, names)
    assert set(redis.pipeline([("RANDOMKEY",)] * 100)) == names
    assert redis("SELECT", 0) == "OK"
    until(lambda: redis("EXISTS", "brief") == 0, 20, "the key expires")
    assert redis("RANDOMKEY") == NULL


@pytest.mark.slow
def test_randomkey_reaches_beyond_the_first_page(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT))
    names = [b"key:%04d" % number for number in range(9000)]
    for database, stored in ((4, ["later"]), (3, names)):
        assert redis("SELECT", database) == "OK"
        fill(redis, stored)
    drawn = set(redis.pipeline([("RANDOMKEY",)] * 60))
    assert drawn <= set(names)
    assert max(drawn) > names[3000]


def test_wait_claims_no_replica_and_does_not_wait(redis: RespConnection, key: str) -> None:
    assert redis.pipeline([("SET", key, 1), ("WAIT", 1, 0), ("WAIT", 0, 0)]) == ["OK", 0, 0]
    assert redis.pipeline([("MULTI",), ("INCR", key), ("WAIT", 2, 60_000), ("EXEC",)])[-1] == [2, 0]
