"""The error that ends a script names the command that has failed, and its keys."""

from pathlib import Path

import pytest

from support.api_keys import create
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, signed_in

CALL = "return redis.call(unpack(ARGV))"


@pytest.mark.parametrize(
    ("command", "beginning", "end"),
    [
        (["FLY", "text"], "ERR Unknown Redis command called from script", "Command 'FLY'."),
        (["subscribe", "news"], "ERR This Redis command is not allowed from script", "Command 'subscribe'."),
        (["flushdb"], "ERR database 0 is also the store of HTTP", "Command 'flushdb'."),
        (["get"], "ERR Wrong number of args", "Command 'get'."),
        (["hget", "text", "field"], "WRONGTYPE", "Command 'hget', key 'text'."),
        (["sunion", "ação", "text"], "WRONGTYPE", "Command 'sunion', keys 'ação', 'text'."),
        (["sunion", "a", "b", "c", "d", "text"], "WRONGTYPE", "keys 'a', 'b', 'c' and 2 more."),
        (["incrby", b"\xff\r\n", "x"], "ERR value is not an integer", r"key '\xff\x0d\x0a'."),
        (["incrby", "k" * 1000, "x"], "ERR value is not an integer", f"key '{'k' * 128}...'."),
    ],
)
def test_a_command_that_fails(redis: RespConnection, command: list[str | bytes], beginning: str, end: str) -> None:
    assert redis("SET", "text", "a value") == "OK"
    answer = redis("EVAL", CALL, 0, *command)
    assert_error(answer, beginning, ", on @user_script:1. Command ")
    assert answer.text.encode("latin-1").decode().endswith(end), answer


def test_a_script_sees_the_words_of_redis(redis: RespConnection, key: str) -> None:
    plain = b"ERR value is not an integer or out of range"
    assert redis("EVAL", "return redis.pcall('incrby', KEYS[1], 'x').err", 1, key) == plain
    caught = "local _, why = pcall(redis.call, 'incrby', KEYS[1], 'x') "
    assert redis("EVAL", caught + "return why", 1, key) == plain
    assert_error(redis("EVAL", caught + "error(why)", 1, key), "ERR", f"Command 'incrby', key '{key}'.")
    assert redis("EVAL", caught + "error('another cause')", 1, key).text.endswith("@user_script:1.")


def test_a_key_or_a_write_that_is_not_permitted(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    api_key = create(tmp_path / "keys", "--allow", "read,write,delete,script", "--prefix", "mine/")
    redis = signed_in(connect_redis(start_server(*REDIS_PORT, "--keys", tmp_path / "keys")), api_key)
    assert_error(redis("EVAL", CALL, 0, "mget", "mine/a", "theirs"), "NOPERM", "Command 'mget', key 'theirs'.")
    assert_error(redis("EVAL_RO", CALL, 0, "del", "mine/a"), "ERR Write commands", "Command 'del', key 'mine/a'.")


def test_a_command_that_exceeds_a_limit(redis: RespConnection, key: str) -> None:
    """SORT counts the work for its patterns in advance, so the refusal comes at once."""
    assert redis("RPUSH", key, *range(40_000)) == 40_000
    answer = redis("EVAL", CALL, 0, "sort_ro", key, *["get", "#"] * 3500)
    assert_error(answer, "ERR the script exceeded its limit", f"Command 'sort_ro', key '{key}'.")
