"""Scripts have what they have in Redis, and a limit that Redis lacks leaves no write behind."""

import pytest

from support.metrics import fetch_metrics
from support.pubsub import Sides
from support.real_redis import RealRedis
from support.resp import NULL, Error
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, is_error

ALL_NAMES = """
local names = {}
for name, value in pairs(_G) do
  names[#names + 1] = name
  if type(value) == 'table' and name ~= '_G' then
    for member in pairs(value) do names[#names + 1] = name .. '.' .. member end
  end
end
return names
"""
# docs/reference/redis-commands.md names them. A name stands for its members, too.
MISSING = """
    collectgarbage coroutine gcinfo load loadstring os server string.dump
    cjson.new cjson.decode_invalid_numbers cjson.decode_max_depth cjson.encode_invalid_numbers cjson.encode_max_depth
    cjson.decode_array_with_array_mt redis.acl_check_cmd redis.breakpoint redis.debug
"""


def test_every_name_that_redis_gives_a_script_exists_or_is_known_to_be_missing(
    own_pair: Sides, real_peer: RealRedis, connect_redis: Connect
) -> None:
    ours, theirs = connect_redis(own_pair.sending), connect_redis(real_peer)
    if real_peer.version > (7, 2):
        pytest.skip("later versions have more names")
    names = [name.decode() for name in theirs("EVAL", ALL_NAMES, 0)]
    assert len(names) > 100
    # Names with an underscore describe a library, or are internal.
    wanted = [name for name in names if "._" not in name and not name.startswith("__")]
    lacking = {
        name for name in wanted if ours("EVAL", f"return type({name})", 0) != theirs("EVAL", f"return type({name})", 0)
    }
    assert lacking == {name for name in wanted if {name, name.split(".")[0]} & set(MISSING.split())}


@pytest.mark.parametrize(
    ("source", "answer"),
    [
        ("local sum = 0 table.foreach({a = 1, b = 2}, function(_, v) sum = sum + v end) return sum", 3),
        ("return table.foreachi({5, 6, 7}, function(i, v) if v == 6 then return i end end)", 2),
        ("return table.foreachi({5}, math.max)", 5),
        ("local t = {} for w in string.gfind('a b', '%a') do t[#t + 1] = w end return t", [b"a", b"b"]),
        ("local t = {1, 2} table.insert(t, 0, 9) return {t[0], t[1] or 0, t[2], t[3]}", [9, 0, 1, 2]),
        ("return {cjson.encode_sparse_array()}", [NULL, 2, 10]),
        (
            "local set = cjson.encode_sparse_array set(true) local t = cjson.encode({[99] = 1}) set(false) return t",
            b'{"99":1}',
        ),
        (
            "cjson.encode_number_precision(3) local t = cjson.encode(1/3) cjson.encode_number_precision(14) return t",
            b"0.333",
        ),
        ("return cjson.encode_keep_buffer('on')", 1),
    ],
)
def test_rare_functions(either: Sides, connect_redis: Connect, source: str, answer: object) -> None:
    assert connect_redis(either.sending)("EVAL", source, 0) == answer


def test_the_settings_of_cjson_end_with_their_script(own_pair: Sides, connect_redis: Connect) -> None:
    scripts = [("EVAL", "cjson.encode_number_precision(3)", 0), ("EVAL", "return cjson.encode(1/3)", 0)]
    for _ in range(2):
        assert connect_redis(own_pair.sending).pipeline(scripts) == [NULL, b"0.33333333333333"]


@pytest.mark.parametrize("values", [7994, 7996, 7998, 8000])
def test_a_command_may_fill_the_stack(either: Sides, connect_redis: Connect, key: str, values: int) -> None:
    redis = connect_redis(either.sending)
    script = "local t = {} for i = 1, ARGV[1] do t[i] = i end return redis.call('HSET', KEYS[1], unpack(t))"
    answer = redis("EVAL", script, 1, key, values)
    stored = values // 2 if values < 8000 else 0
    assert (0 if isinstance(answer, Error) else answer, redis("HLEN", key)) == (stored, stored)


WRITE = "redis.call('SADD', KEYS[1], 1) "
# Redis completes each of these.
ONLY_WE_FAIL = [
    "redis.call('SRANDMEMBER', KEYS[1], -200000)",
    "redis.call('KEYS', ('x'):rep(2000))",
    "redis.call('SSCAN', KEYS[1], 0, 'MATCH', ('x'):rep(2000))",
    "redis.call('DUMP', KEYS[1])",
    "redis.call('MEMORY', 'STATS')",
    "redis.call('OBJECT', 'IDLETIME', KEYS[1])",
    "string.find('', ('a*'):rep(300))",
    "table.insert({}, -70000, 1)",
    "collectgarbage()",
    "loadstring('return 1')",
    "local dump = string.dump dump(function() end)",
    "cjson.decode_max_depth()",
    "redis.acl_check_cmd('get', KEYS[1])",
    "local ok, why = pcall(redis.call, 'DUMP', KEYS[1]) if not ok then error('no copy: ' .. why .. '!') end",
    "local t = {} for i = 1, 100 do t = {t} end return t",
]


@pytest.mark.parametrize("source", ONLY_WE_FAIL)
def test_an_error_that_redis_lacks_drops_the_writes(
    own_pair: Sides, real_peer: RealRedis, connect_redis: Connect, key: str, source: str
) -> None:
    assert not is_error(connect_redis(real_peer)("EVAL", WRITE + source, 1, key))
    redis = connect_redis(own_pair.sending)
    assert_error(redis("EVAL", WRITE + source, 1, key), "ERR", "writes were dropped")
    assert_error(redis.pipeline([("MULTI",), ("EVAL", WRITE + source, 1, key), ("EXEC",)])[-1], "EXECABORT")
    assert redis("EXISTS", key) == 0


def test_so_does_each_name_that_only_redis_has(
    own_pair: Sides, real_peer: RealRedis, connect_redis: Connect, key: str
) -> None:
    ours, theirs = connect_redis(own_pair.sending), connect_redis(real_peer)
    names = [name.decode() for name in theirs("EVAL", ALL_NAMES, 0) if not name.startswith(b"__")]
    functions = [name for name in names if theirs("EVAL", f"return type({name})", 0) == b"function"]
    lacking = [name for name in functions if ours("EVAL", f"return type({name})", 0) != b"function"]
    assert "string.dump" in lacking
    for name in lacking:
        assert_error(ours("EVAL", f"{WRITE} {name}()", 1, key), "ERR", "writes were dropped")
    assert ours("EXISTS", key) == 0


@pytest.mark.parametrize(
    "source",
    [
        "redis.call('NO-SUCH-COMMAND')",
        "table.unpack({})",
        "return no_such_name",
        "redis.pcall('DUMP', KEYS[1]) error('its own')",
        "pcall(string.find, '', ('a*'):rep(300)) error('its own')",
        "if string.dump then end error('its own')",
        "return redis.pcall('OBJECT', 'FREQ', KEYS[1])",
    ],
)
def test_any_other_error_keeps_the_writes(either: Sides, connect_redis: Connect, key: str, source: str) -> None:
    redis = connect_redis(either.sending)
    assert is_error(redis("EVAL", WRITE + source, 1, key))
    assert redis("EXISTS", key) == 1


def test_a_script_without_writes_does_not_undo_its_exec(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(own_pair.sending)
    commands = [("MULTI",), ("INCR", key), ("EVAL", "redis.call('DUMP', KEYS[1])", 1, key), ("EXEC",)]
    count, error = redis.pipeline(commands)[-1]
    assert_error(error, "ERR Unknown Redis command")
    assert (count, redis("GET", key)) == (1, b"1")


def test_the_log_names_the_missing_command_that_dropped_the_writes(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    commands = [("SET", "before", 1), ("EVAL", WRITE + "redis.call('DUMP', KEYS[1])", 1, "set")]
    assert_error(connect_redis(server).pipeline(commands)[-1], "ERR", "writes were dropped", "Command 'DUMP'")
    metrics = fetch_metrics(server.address)
    assert metrics.value("armazem_resp_command_refusals_total", command="dump", reason="unknown") == 1
