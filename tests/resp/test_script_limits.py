"""A script cannot harm others: its limits, what it can reach, and what outlives it."""

import pytest

from support.hostile_scripts import ENDLESS, HUNGRY, SAME_HASH
from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error

WRITE = "redis.call('set', KEYS[1], 'dropped') "
OVER_LIMIT = "ERR the script exceeded its limit of"
HOSTILE = {**ENDLESS, **HUNGRY}
MISSING = (
    "load loadstring loadfile dofile require module package io os debug coroutine collectgarbage gcinfo newproxy "
    "getfenv setfenv print"
)


@pytest.mark.parametrize("name", HOSTILE)
def test_over_a_limit_its_writes_are_dropped(redis: RespConnection, key: str, name: str) -> None:
    source, arguments = HOSTILE[name]
    before, refused, after = redis.pipeline(
        [("SET", key, "1"), ("EVAL", WRITE + source, 1, key, *arguments), ("INCR", key)]
    )
    assert_error(refused, OVER_LIMIT)
    assert (before, after) == ("OK", 2)
    assert redis("EVAL", "return redis.call('incr', KEYS[1])", 1, key) == 3


@pytest.mark.parametrize("name", ["comparisons-of-zeros", "arguments-with-one-hash", "slow-to-compile"])
def test_time_is_counted_where_instructions_are_few(redis: RespConnection, name: str) -> None:
    source, arguments = ENDLESS[name]
    assert_error(redis("EVAL", source, 0, *arguments), OVER_LIMIT, "processor time")


def test_the_answer_of_a_command_counts_as_its_time(redis: RespConnection, key: str) -> None:
    assert redis("SADD", key, *SAME_HASH[:20_000]) == 20_000
    assert_error(redis("EVAL", "return #redis.call('smembers', KEYS[1])", 1, key), OVER_LIMIT, "processor time")


def test_the_error_names_the_limit(redis: RespConnection) -> None:
    """A slow machine may reach the limit of time before another."""
    for source, limit in (
        ("while true do end", "1000000 instructions"),
        ("while true do redis.pcall('ping') end", "10000 commands"),
        ("local s, t = ('x'):rep(1e5), {} for i = 1, 999 do t[i] = s .. i end", "16 MiB of memory"),
    ):
        text = redis("EVAL", source, 0).text
        assert text.startswith((f"{OVER_LIMIT} {limit}", f"{OVER_LIMIT} 10 ms of processor time")), text
    assert_error(redis("EVAL", "return ('x'):rep(5e6)", 0), OVER_LIMIT, "4 MiB of memory for one string")
    assert_error(redis("EVAL", "--" + "x" * 200_000, 0), "ERR a script may have 131072 bytes")


def test_a_script_can_copy_the_largest_value(redis: RespConnection, key: str) -> None:
    assert redis("SET", key, b"x" * MiB) == "OK"
    assert redis("EVAL", "return redis.call('set', KEYS[2], redis.call('get', KEYS[1]))", 2, key, f"{key}-2") == "OK"
    assert redis("STRLEN", f"{key}-2") == MiB


def test_over_a_limit_the_whole_transaction_is_dropped(redis: RespConnection, key: str) -> None:
    answers = redis.pipeline([("MULTI",), ("SET", key, "1"), ("EVAL", "while true do end", 0), ("EXEC",)])
    assert_error(answers[-1], "EXECABORT", "the script exceeded its limit")
    assert redis("GET", key) == NULL


def test_library_functions_take_no_endless_ranges(redis: RespConnection) -> None:
    sparse = "local t = {" + ",".join(f"[{2**power}]=1" for power in range(30)) + "} "
    for source, error in (
        (sparse + "table.insert(t, 1, 0)", "table is too long"),
        (sparse + "table.remove(t, 1)", "table is too long"),
        ("table.insert({}, -2^31, 0)", "out of bounds"),
        ("return unpack({}, -2^31, 2^31 - 1)", "too many results"),
        ("local function f() return 1 + f() end return f()", ""),
    ):
        assert_error(redis("EVAL", source, 0), "ERR", error)
    repeated = "return {(''):rep(2^31 - 1), ('ab'):rep(3), ('ab'):rep(0), ('ab'):rep(-1), string.rep(1, 2)}"
    assert redis("EVAL", repeated, 0) == [b"", b"ababab", b"", b"", b"11"]


def test_there_are_no_files_loaders_or_bytecode(redis: RespConnection) -> None:
    for name in MISSING.split():
        assert_error(redis("EVAL", f"return type({name})", 0), "ERR", f"nonexistent global variable '{name}'")
    assert redis("EVAL", "return {type(string.dump), type(('').dump)}", 0) == [b"nil"] * 2
    assert_error(redis("EVAL", b"\x1bLuaQ\x00\x01\x04\x08\x04\x08\x00", 0), "ERR", "bytecode is not accepted")


@pytest.mark.parametrize(
    "source",
    [
        "left = 1",
        "redis.call = nil",
        "string.len = nil",
        "table.insert(math, 'left')",
        "setmetatable(string, {})",
        "rawset(math, 1, 1)",
        "rawset(_G, 'math', {1})",
        "getmetatable('').__index.len = nil",
        "getmetatable(_G).__index.math = {1}",
    ],
)
def test_a_script_leaves_nothing_for_the_next(redis: RespConnection, source: str) -> None:
    changed, seen = redis.pipeline([("EVAL", source, 0), ("EVAL", "return {#math, string.len('ab')}", 0)])
    assert_error(changed, "ERR")
    assert seen == [0, 2]


def test_a_bad_script_changes_nothing(redis: RespConnection, key: str) -> None:
    assert_error(redis("EVAL", WRITE + "end", 1, key), "ERR Error compiling script", "user_script:1")
    assert_error(redis("EVAL", "return " + "(" * 10_000, 0), "ERR Error compiling script")
    assert_error(redis("EVAL", "redis.call('set', ARGV[1], 1)", 0, key), "ERR", "undeclared key", "KEYS")
    assert_error(redis("EVAL_RO", WRITE, 1, key), "ERR Write commands are not allowed from read-only scripts")
    for command in ("'flushall'", "'select', 1", "'eval', 'return 1', 0", "'move', KEYS[1], 1", "'auth', 'a'"):
        assert_error(redis("EVAL", f"redis.call({command})", 1, key), "ERR This Redis command is not allowed")
    assert redis("GET", key) == NULL


def test_scripts_and_their_flush_outlive_a_crash(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    flushed = redis("SCRIPT", "LOAD", "return 1")
    assert redis("SCRIPT", "FLUSH") == "OK"
    kept = redis("SCRIPT", "LOAD", "return 2")
    server.kill()
    redis = connect_redis(server.restart())
    assert redis("EVALSHA", kept, 0) == 2
    assert_error(redis("EVALSHA", flushed, 0), "NOSCRIPT")
