"""Scripts have what they have in Redis, and a limit that Redis lacks leaves no write behind."""

import pytest

from support.pubsub import Sides
from support.real_redis import RealRedis
from support.resp import NULL, Error
from support.resp_checks import Connect, assert_error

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


@pytest.mark.parametrize(
    "source",
    [
        "redis.call('SRANDMEMBER', KEYS[1], -200000)",
        "redis.call('KEYS', ('x'):rep(2000))",
        "redis.call('SSCAN', KEYS[1], 0, 'MATCH', ('x'):rep(2000))",
        "collectgarbage()",
        "loadstring('return 1')",
    ],
)
def test_an_error_that_redis_lacks_drops_the_writes(
    own_pair: Sides, connect_redis: Connect, key: str, source: str
) -> None:
    redis = connect_redis(own_pair.sending)
    assert_error(redis("EVAL", f"redis.call('SADD', KEYS[1], 1) {source}", 1, key), "ERR", "writes were dropped")
    assert redis("EXISTS", key) == 0
