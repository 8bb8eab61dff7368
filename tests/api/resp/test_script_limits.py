"""A script cannot harm others: its limits, what it can reach, and what outlives it."""

import pytest

from support.hostile_scripts import ENDLESS, FEW_INSTRUCTIONS, HUNGRY, REFUSED_AT_ONCE
from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error
from support.server import Server, run_to_exit
from support.wait import SCALE

WRITE = "redis.call('set', KEYS[1], 'dropped') "
OVER_LIMIT = "ERR the script exceeded its limit of"
MEMORY = "25165824 bytes of memory (--memory-budget)"
HOSTILE = {**ENDLESS, **HUNGRY}
# Each level keeps three megabytes outside Lua's own memory.
NESTED_BUFFERS = (
    "local s = ('x'):rep(3e6) "
    "local function f() string.gsub('ab', '.', function(c) return c == 'a' and s or f() end) end f()"
)
MISSING = (
    "load loadstring loadfile dofile require module package io os debug coroutine collectgarbage gcinfo newproxy "
    "getfenv setfenv print"
)


@pytest.mark.slow
@pytest.mark.parametrize("name", HOSTILE)
def test_over_a_limit_its_writes_are_dropped(brief_redis: RespConnection, key: str, name: str) -> None:
    source, arguments = HOSTILE[name]
    before, refused, after = brief_redis.pipeline(
        [("SET", key, "1"), ("EVAL", WRITE + source, 1, key, *arguments), ("INCR", key)]
    )
    assert_error(refused, OVER_LIMIT)
    assert (before, after) == ("OK", 2)
    assert brief_redis("EVAL", "return redis.call('incr', KEYS[1])", 1, key) == 3


@pytest.mark.parametrize("command", ["'set', KEYS[2]", "'hset', KEYS[2], 'result'", "'rpush', KEYS[2]"])
def test_a_value_that_ends_a_script_drops_its_writes(
    redis: RespConnection, key: str, command: str, value_max: int
) -> None:
    """Scripts for Redis do not expect this error. BullMQ's would mark a job as completed, and lose its result."""
    arguments = f"({command}, ('x'):rep({value_max + 1}))"
    refused = redis("EVAL", f"{WRITE} redis.call{arguments}", 2, key, f"{key}:large")
    assert_error(refused, f"ERR the value would have {value_max + 1} bytes", "--value-max", "writes were dropped")
    assert redis("EXISTS", key) == 0
    assert redis("EVAL", f"{WRITE} redis.pcall{arguments} return 1", 2, key, f"{key}:large") == 1
    assert redis("EXISTS", key) == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", FEW_INSTRUCTIONS)
def test_time_is_counted_where_instructions_are_few(
    brief_server: Server, brief_redis: RespConnection, name: str
) -> None:
    """Each would take many seconds if only every thousandth instruction looked at the time."""
    source, arguments = FEW_INSTRUCTIONS[name]
    before = brief_server.busy_seconds("")
    assert_error(brief_redis("EVAL", source, 0, *arguments), OVER_LIMIT, "processor time")
    assert brief_server.busy_seconds("") - before < 2 * SCALE


def test_a_large_argument_of_an_earlier_script_hides_no_time(brief_server: Server, brief_redis: RespConnection) -> None:
    """Lua allocates nothing for a string that it still has."""
    source, _ = ENDLESS["comparisons-of-zeros"]
    zeros = b"\0" * 1_500_000
    assert brief_redis("EVAL", "return #ARGV[1]", 0, zeros) == len(zeros)
    before = brief_server.busy_seconds("")
    assert_error(brief_redis("EVAL", source, 0, zeros), OVER_LIMIT, "processor time")
    assert brief_server.busy_seconds("") - before < 2 * SCALE


@pytest.mark.parametrize("function", ["math.max", "math.min", "string.char", "string.format", "bit.bor"])
def test_one_call_cannot_convert_a_long_number_thousands_of_times(brief_redis: RespConnection, function: str) -> None:
    source = f"local t = {{}} for i = 1, 7000 do t[i] = ARGV[1] end return {function}(unpack(t))"
    assert_error(brief_redis("EVAL", source, 0, b"0" * 100_000), OVER_LIMIT)


def test_the_answer_of_a_command_counts_as_its_time(brief_redis: RespConnection, key: str) -> None:
    assert brief_redis("SADD", key, *range(20_000)) == 20_000
    source = "for i = 1, 100 do redis.call('smembers', KEYS[1]) end"
    assert_error(brief_redis("EVAL", source, 1, key), OVER_LIMIT, "processor time")


def test_the_error_names_the_limit_of_time(brief_redis: RespConnection) -> None:
    for source in ("while true do end", "while true do redis.pcall('ping') end"):
        assert_error(brief_redis("EVAL", source, 0), f"{OVER_LIMIT} 20 ms of processor time (--script-time)")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "limit"),
    [
        ("local s, t = ('x'):rep(1e6), {} for i = 1, 999 do t[i] = i .. s end", MEMORY),
        (NESTED_BUFFERS, MEMORY),
        ("return #('x'):rep(15e6)", MEMORY),
        ("return ('x'):rep(99):gsub('.', ('y'):rep(1e6))", MEMORY),
        ("local s = ('x'):rep(5e6) return cjson.encode({s, s, s, s, s})", MEMORY),
        ("local s = ('x'):rep(5e6) return cmsgpack.pack(s, s, s, s, s)", MEMORY),
        ("local s = ('x'):rep(5e6) return struct.pack('sssss', s, s, s, s, s)", MEMORY),
        ("local a = 1 return a" + " and a" * 21_000, "10 ms of processor time to compile it"),
    ],
    ids=["strings", "nested-buffers", "rep", "gsub", "cjson", "cmsgpack", "struct", "compiling"],
)
def test_the_error_names_the_other_limits(start_server: Start, connect_redis: Connect, source: str, limit: str) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--memory-budget", "32MiB"))
    assert_error(redis("EVAL", source, 0), f"{OVER_LIMIT} {limit}")


def test_the_source_has_a_limit(redis: RespConnection) -> None:
    assert_error(redis("EVAL", "--" + "x" * 200_000, 0), "ERR a script may have 131072 bytes")


def test_instructions_and_commands_have_no_limit(redis: RespConnection, key: str) -> None:
    assert redis("EVAL", "local n = 0 for i = 1, 3e6 do n = n + 1 end return n", 0) == 3_000_000
    commands = "for i = 1, 15000 do redis.call('exists', KEYS[1]) end return redis.call('incr', KEYS[1])"
    assert redis("EVAL", commands, 1, key) == 1
    assert redis("EVAL", "local s, t = ('x'):rep(1e6), {} for i = 1, 30 do t[i] = i .. s end return #t", 0) == 30


@pytest.mark.parametrize(("value", "error"), [("2h", "at most 1h"), ("9ms", "at least 10ms")])
def test_the_time_of_scripts_has_a_range(value: str, error: str) -> None:
    code, printed = run_to_exit("serve", "--port", "0", "--store", "memory", "--script-time", value)
    assert code == 2
    assert "--script-time" in printed
    assert error in printed


@pytest.mark.slow
def test_a_script_can_copy_the_largest_value(redis: RespConnection, key: str, value_max: int) -> None:
    assert redis("SETRANGE", key, value_max - 1, "x") == value_max
    assert redis("EVAL", "return redis.call('set', KEYS[2], redis.call('get', KEYS[1]))", 2, key, f"{key}-2") == "OK"
    assert redis("STRLEN", f"{key}-2") == value_max
    assert redis("DEL", key, f"{key}-2") == 2


def test_over_a_limit_the_whole_transaction_is_dropped(redis: RespConnection, key: str) -> None:
    answers = redis.pipeline([("MULTI",), ("SET", key, "1"), ("EVAL", REFUSED_AT_ONCE, 0), ("EXEC",)])
    assert_error(answers[-1], "EXECABORT", "the script exceeded its limit")
    assert redis("GET", key) == NULL


def test_library_functions_take_no_endless_ranges(redis: RespConnection) -> None:
    sparse = "local t = {" + ",".join(f"[{2**power}]=1" for power in range(30)) + "} "
    for source, error in (
        (sparse + "table.insert(t, 1, 0)", "one string or table"),
        (sparse + "table.remove(t, 1)", "one string or table"),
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
    assert_error(redis("EVAL_RO", WRITE, 1, key), "ERR Write commands are not allowed from read-only scripts")
    for command in ("'multi'", "'eval', 'return 1', 0", "'auth', 'a'"):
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
