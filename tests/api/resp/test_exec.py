"""An EXEC that fails changes nothing, not even its connection. And it fails only for what it has used."""

import os
import select
import signal

import pytest

from support.hostile_scripts import REFUSED_AT_ONCE
from support.introspection import client_info
from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error

CHOICES = [("SELECT", 3), ("CLIENT", "SETNAME", "chosen"), ("CLIENT", "SETINFO", "LIB-NAME", "library")]


def test_a_discarded_exec_leaves_the_connection_as_it_was(redis: RespConnection, key: str) -> None:
    refused = ("EVAL", REFUSED_AT_ONCE, 0)
    before = client_info(redis)
    *_, discarded, written = redis.pipeline([("MULTI",), *CHOICES, refused, ("EXEC",), ("SET", key, "1")])
    assert_error(discarded, "EXECABORT")
    assert (written, client_info(redis)) == ("OK", before)
    assert redis.pipeline([("SELECT", 0), ("GET", key)]) == ["OK", b"1"]


BEYOND_OUR_LIMITS = {
    "--value-max": lambda key: ("HSET", key, "data", b"x" * (64 * MiB + 1)),  # No server allows more than 64 MiB.
    "a channel may have": lambda key: ("PUBLISH", key * 5000, "added"),
    "the name of a group": lambda key: ("XGROUP", "CREATE", key, "g" * 5000, "$", "MKSTREAM"),
}


@pytest.mark.parametrize("limit", BEYOND_OUR_LIMITS)
def test_a_limit_that_redis_lacks_discards_the_whole_exec(redis: RespConnection, key: str, limit: str) -> None:
    """RQ adds a job like this. Its id must not wait in the queue without its data."""
    job = [("RPUSH", key, "before"), BEYOND_OUR_LIMITS[limit](f"{key}:job"), ("RPUSH", key, "after")]
    *_, discarded, length = redis.pipeline([("MULTI",), *job, ("EXEC",), ("LLEN", key)])
    assert_error(discarded, "EXECABORT", limit)
    assert length == 0


@pytest.mark.parametrize("limit", BEYOND_OUR_LIMITS)
def test_a_limit_that_redis_lacks_drops_the_writes_of_a_script(redis: RespConnection, key: str, limit: str) -> None:
    source = "redis.call('rpush', KEYS[1], 'job') redis.call(unpack(ARGV))"
    refused = redis("EVAL", source, 1, key, *BEYOND_OUR_LIMITS[limit](f"{key}:job"))
    assert_error(refused, "ERR", limit, "writes were dropped")
    assert redis("LLEN", key) == 0


def test_an_error_that_redis_has_too_leaves_the_other_commands_of_an_exec(redis: RespConnection, key: str) -> None:
    *_, (pushed, refused), length = redis.pipeline(
        [("MULTI",), ("RPUSH", key, "job"), ("INCR", key), ("EXEC",), ("LLEN", key)]
    )
    assert_error(refused, "WRONGTYPE")
    assert (pushed, length) == (1, 1)


def test_an_exec_that_the_store_refuses_leaves_it_too(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--store-reserve", "1024GiB"))
    before = client_info(redis)
    *_, refused, name = redis.pipeline([("MULTI",), *CHOICES, ("SET", "a", "1"), ("EXEC",), ("CLIENT", "GETNAME")])
    assert_error(refused, "TRYAGAIN")
    assert (name, client_info(redis)) == (NULL, before)


def test_the_choices_of_an_exec_hold_for_the_rest_of_its_pipeline(redis: RespConnection, key: str) -> None:
    transaction = [("MULTI",), ("SET", key, "0"), *CHOICES, ("GET", key), ("EXEC",)]
    *_, done, _, name = redis.pipeline([*transaction, ("SET", key, "3"), ("CLIENT", "GETNAME")])
    assert (done, name) == (["OK", "OK", "OK", "OK", NULL], b"chosen")
    assert redis.pipeline([("GET", key), ("SELECT", 0), ("GET", key)]) == [b"3", "OK", b"0"]


def test_a_throttled_server_runs_the_scripts_of_an_exec(start_server: Start, connect_redis: Connect) -> None:
    def is_answered_within(seconds: float) -> bool:
        return bool(select.select([redis.socket], [], [], seconds)[0])

    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    scripts = [("EVAL", "for i = 1, 10000 do end return 1", 0)] * 40
    assert redis.pipeline([("MULTI",), *scripts])[-1] == "QUEUED"
    redis.send(encode("EXEC"))
    # A container that has used up its share of the processor is stopped in the same way.
    for _ in range(10):
        if is_answered_within(0.0005):
            break
        os.kill(server.pid, signal.SIGSTOP)
        try:
            is_answered_within(0.15)
        finally:
            os.kill(server.pid, signal.SIGCONT)
    assert redis.read() == [1] * len(scripts)


@pytest.mark.parametrize("changed", [None, 0, 32_767, 32_768, 69_999])
def test_a_watch_of_several_slices_covers_each_key(start_server, connect_redis, changed):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    assert redis("WATCH", *range(70_000)) == "OK"
    assert connect_redis(server)("SET", "other" if changed is None else changed, 1) == "OK"
    answers = redis.pipeline([("MULTI",), ("INCR", "n"), ("EXEC",)])
    assert answers[-1] == ([1] if changed is None else NULL_ARRAY)
