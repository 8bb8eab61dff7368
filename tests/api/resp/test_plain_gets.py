"""GET has a shortcut. The spelling `Get` does not take it, and must give the same answers."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.api_keys import create
from support.resp import NULL, NULL_3, encode
from support.resp_checks import REDIS_PORT, assert_error, signed_in
from support.wait import until

VALUES = {"plain": "v", "empty": "", "": "no name", "é": "\r\n", b"\xff\0": b"\0", "n" * 999: 1, "large": "v" * 40_000}


@pytest.mark.parametrize(("protocol", "database"), [(2, 0), (3, 5)])
def test_both_ways_agree(start_server, connect_redis, protocol, database):
    server = start_server(*REDIS_PORT)

    def connect():
        redis = connect_redis(server)
        redis.pipeline([("HELLO", protocol), ("SELECT", database)])
        return redis

    redis = connect()
    redis.pipeline([("SET", *pair) for pair in VALUES.items()])
    redis.pipeline([("RPUSH", "list", 1), ("SET", "deleted", 1), ("DEL", "deleted"), ("SET", "expired", 1, "PX", 1)])
    until(lambda: redis("GET", "expired") in (NULL, NULL_3), 10, "the key expires")
    for name in [*VALUES, "list", "deleted", "expired", "absent"]:
        for names in [name], ["plain", name] * 150:
            assert connect().pipeline([("GET", one) for one in names]) == redis.pipeline(
                [("Get", one) for one in names]
            )


def test_a_request_may_be_cut_anywhere(redis):
    redis("SET", "cut", "v")
    request = encode("GET", "cut")
    for cut in range(1, len(request)):
        redis.send(request + request[:cut])
        assert redis.read() == b"v"
        redis.send(request[cut:])
        assert [redis.read(), redis("ECHO", "next")] == [b"v", b"next"]


def test_it_needs_the_permission(start_server, connect_redis, tmp_path):
    api_key = create(tmp_path / "keys", "--allow", "write")
    redis = connect_redis(start_server(*REDIS_PORT, "--keys", tmp_path / "keys"))
    for _ in range(2):
        assert_error(redis("GET", "k"), "NOAUTH")
    assert_error(signed_in(redis, api_key)("GET", "k"), "NOPERM")


def test_a_short_pipeline_sees_one_moment(start_server, connect_redis):
    server = start_server(*REDIS_PORT, "--threads", "3")
    writer, reader = connect_redis(server), connect_redis(server)
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(lambda: [writer("MSET", "a", number, "b", number) for number in range(500)])
        while not writing.done():
            assert len(set(reader.pipeline([("GET", "a"), ("GET", "b")] * 30))) == 1
    assert set(writing.result()) == {"OK"}
