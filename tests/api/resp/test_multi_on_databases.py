"""Commands inside MULTI that concern a whole database, the connection or the server."""

import hashlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import create
from support.hostile_scripts import REFUSED_AT_ONCE
from support.pubsub import own_sides
from support.resp import NULL, NULL_ARRAY, RespConnection
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, fill, signed_in
from support.server import Server

DATABASE = 11  # No other test uses it, so this one may empty it on a shared cluster.


def transaction(redis: RespConnection, *commands: Sequence[object]) -> Any:
    opened, *queued, done = redis.pipeline([("MULTI",), *commands, ("EXEC",)])
    assert (opened, queued) == ("OK", ["QUEUED"] * len(commands))
    return done


@pytest.fixture
def empty(redis: RespConnection, only_writer: object) -> RespConnection:  # noqa: ARG001 - the tests share a database
    assert redis.pipeline([("SELECT", DATABASE), ("FLUSHDB",)]) == ["OK", "OK"]
    return redis


def test_select_and_names_last_only_if_the_watches_hold(redis: RespConnection, key: str) -> None:
    choices = [("SET", key, 2), ("SELECT", 0), ("SELECT", 1), ("CLIENT", "SETNAME", "changed")]
    redis.pipeline([("WATCH", key), ("INCR", key)])
    assert transaction(redis, *choices) == NULL_ARRAY
    assert redis.pipeline([("GET", key), ("CLIENT", "GETNAME"), ("WATCH", key)]) == [b"1", NULL, "OK"]
    assert transaction(redis, *choices) == ["OK"] * 4
    assert redis.pipeline([("GET", key), ("CLIENT", "GETNAME")]) == [NULL, b"changed"]


def test_reads_see_the_writes_before_them(empty: RespConnection) -> None:
    reads = [("DBSIZE",), ("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",)]
    assert transaction(empty, *reads) == [0, [], [b"0", []], NULL]
    fill(empty, ["old"])
    answers = transaction(empty, *reads, ("DEL", "old"), ("SADD", "new", 1), *reads)
    assert answers == [1, [b"old"], [b"0", [b"old"]], b"old", 1, 1, 1, [b"new"], [b"0", [b"new"]], b"new"]
    assert empty("EVAL", "return {redis.call('dbsize'), redis.call('randomkey')}", 0) == [1, b"new"]


def test_flushdb_takes_its_place_in_the_transaction(
    empty: RespConnection, server: Server, connect_redis: Connect
) -> None:
    fill(empty, [b"\xff", "k" * 2000, "again", *(f"key:{number}" for number in range(2500))])
    assert empty("RPUSH", "paged", *range(1000)) == 1000
    watcher = connect_redis(server)
    watcher.pipeline([("SELECT", DATABASE), ("WATCH", "key:7")])
    commands = [("SET", "early", 1), ("DBSIZE",), ("FLUSHDB", "ASYNC"), ("DBSIZE",), ("SET", "again", 2)]
    assert transaction(empty, *commands) == ["OK", 2505, "OK", 0, "OK"]
    assert empty.pipeline([("KEYS", "*"), ("GET", "again")]) == [[b"again"], b"2"]
    assert transaction(watcher) == NULL_ARRAY


def test_a_flushdb_that_does_not_run_deletes_nothing(empty: RespConnection) -> None:
    empty.pipeline([("MULTI",), ("FLUSHDB",), ("DISCARD",), ("WATCH", "a"), ("SET", "a", 1)])
    assert transaction(empty, ("FLUSHDB",)) == NULL_ARRAY
    assert_error(transaction(empty, ("FLUSHDB", "now"))[0], "ERR syntax error")
    assert_error(transaction(empty, ("FLUSHDB",), ("EVAL", REFUSED_AT_ONCE, 0)), "EXECABORT")
    assert empty("DBSIZE") == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_allowed", [False, True])
def test_database_0_keeps_its_guard(start_server: Start, connect_redis: Connect, is_allowed: bool) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, *["--redis-allow-flush"] * is_allowed))
    redis.pipeline([("SET", "a", 1), ("SELECT", 15), ("SET", "b", 1)])
    everything, last, _, first = transaction(redis, ("FLUSHALL",), ("DBSIZE",), ("SELECT", 0), ("FLUSHDB",))
    assert (last, redis("DBSIZE")) == ((0, 0) if is_allowed else (1, 1))
    if not is_allowed:
        assert_error(first, "ERR database 0 is also the store of HTTP")
    assert everything == first


def test_flushall_empties_all_databases_at_once(connect_redis: Connect) -> None:
    """Beside a cluster, this runs on a SQL store, where each page of keys takes another pass."""
    with own_sides("--redis-allow-flush") as sides:
        redis = connect_redis(sides.sending)
        for database in range(16):
            redis("SELECT", database)
            fill(redis, (f"key:{number}" for number in range(2500 if database == 3 else 10)))
        assert transaction(redis, ("FLUSHALL",), ("SET", "new", 1)) == ["OK", "OK"]
        assert redis("INFO", "keyspace") == b"# Keyspace\r\ndb15:keys=1,expires=0,avg_ttl=0\r\n"


@pytest.mark.slow
def test_an_api_key_reaches_only_its_own_keys(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    api_keys = [
        create(file, "--allow", "read,write"),
        create(file, "--allow", "read,delete", "--prefix", "mine/"),
        create(file, "--allow", "write"),
    ]
    server = start_server(*REDIS_PORT, "--keys", file)
    everywhere, mine, blind = (signed_in(connect_redis(server), one) for one in api_keys)
    fill(everywhere, ["a", "mine/a", "theirs"])
    commands = [("DBSIZE",), ("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",), ("FLUSHDB",), ("FLUSHALL",)]
    for answer in transaction(blind, *commands):
        assert_error(answer, "NOPERM")
    assert transaction(mine, *commands) == [1, [b"mine/a"], [b"0", [b"mine/a"]], b"mine/a", "OK", "OK"]
    assert everywhere("KEYS", "*") == [b"a", b"theirs"]


@pytest.mark.slow
def test_no_database_is_too_large_for_it(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    """It does not hold up other writers, so it does not need the permission `script`."""
    plain = create(tmp_path / "keys", "--allow", "read,write,delete")
    redis = signed_in(connect_redis(start_server(*REDIS_PORT, "--keys", tmp_path / "keys")), plain)
    redis.pipeline([("SELECT", 1), *(("SET", number, b"x" * MiB) for number in range(70))])
    assert transaction(redis, ("FLUSHDB",), ("DBSIZE",)) == ["OK", 0]


def test_scripts_can_be_loaded_and_channels_counted(redis: RespConnection, key: str) -> None:
    source = f"return '{key}'"
    sha = hashlib.sha1(source.encode(), usedforsecurity=False).hexdigest()
    exists, numsub = ("SCRIPT", "EXISTS", sha), ("PUBSUB", "NUMSUB", key)
    answers = transaction(redis, exists, ("SCRIPT", "LOAD", source), exists, ("EVALSHA", sha, 0), numsub)
    assert answers == [[0], sha.encode(), [1], key.encode(), [key.encode(), 0]]
    failed, counted = transaction(redis, ("SCRIPT", "LOAD", "return ("), ("INCR", key))
    assert_error(failed, "ERR Error compiling script")
    assert counted == 1
