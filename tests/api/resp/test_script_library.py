"""What a comparison with Redis cannot show of the functions in scripts: that they end, and leave nothing behind."""

import pytest

from support.resp import NULL, Error

SHARED_TABLES = "local t = {1} for i = 1, 60 do t = %s end "
ENDLESS = {
    "backtracking": "string.find(('a'):rep(20000), ('a*'):rep(20) .. 'b')",
    "shortest repetitions": "string.match(('a'):rep(20000), '.-.-.-.-b')",
    "options": "string.find(('a'):rep(60), ('a?'):rep(60) .. ('a'):rep(60) .. 'b')",
    "a long set": "string.find(('a'):rep(1e5), '[^' .. ('b'):rep(1e5) .. ']*c')",
    "brackets": "string.find(('('):rep(1e6), '%b()')",
    "references": "string.find(('a'):rep(1e6), '(a*)%1%1b')",
    "gmatch": "for _ in string.gmatch(('a'):rep(1e5), 'a*b') do end",
    "a growing text": "string.gsub(('a'):rep(1e5), '.', ('b'):rep(1e5))",
    "an empty replacement": "string.gsub(('a'):rep(1e5), '', ('%0'):rep(1e5))",
    "json of shared tables": SHARED_TABLES % "{t, t}" + "cjson.encode(t)",
    "json of a shared text": "local s, t = ('a'):rep(1e6), {} for i = 1, 1000 do t[i] = s end cjson.encode(t)",
    "json of many values": "cjson.decode('[' .. ('{},'):rep(1e6) .. '1]')",
    "msgpack of a shared text": "local s, t = ('a'):rep(1e6), {} for i = 1, 1000 do t[i] = s end cmsgpack.pack(t)",
    "msgpack of many values": "cmsgpack.unpack('\\221\\255\\255\\255\\255' .. ('\\144'):rep(4e6))",
    "a long format": "local format = (' '):rep(4e6) while true do struct.size(format) end",
    "an endless handler": "xpcall(function() while true do end end, function() while true do end end)",
}


@pytest.mark.slow
@pytest.mark.parametrize("work", ENDLESS.values(), ids=ENDLESS)
@pytest.mark.parametrize("guard", ["%s", "pcall(function() %s end)", "xpcall(function() %s end, tostring)"])
def test_endless_work_exceeds_a_limit_and_its_writes_are_dropped(brief_redis, key, work, guard):
    answer = brief_redis("EVAL", "redis.call('set', KEYS[1], 1) " + guard % work, 1, key)
    assert "exceeded its limit" in answer.text
    assert brief_redis("GET", key) == NULL


@pytest.mark.slow
def test_an_answer_of_shared_maps_is_refused(start_server, connect_redis):
    redis = connect_redis(start_server("--redis-port", "0", "--memory-budget", "32MiB"))
    assert isinstance(redis("EVAL", SHARED_TABLES % "{map = {a = t, b = t}}" + "return t", 0), Error)
    assert redis("PING") == "PONG"


def test_a_pattern_cannot_overflow_the_stack(redis):
    assert "pattern too complex" in redis("EVAL", "return string.find('', ('a*'):rep(1e5))", 0).text


def test_ordinary_texts_are_within_the_limits(redis):
    script = "local text, count = string.gsub(ARGV[1], '%d+', '<%0>') return {#cjson.decode(text), count}"
    assert redis("EVAL", script, 0, "[" + ",".join(f'"item {i}"' for i in range(500)) + "]") == [500, 500]


@pytest.mark.parametrize(
    "change",
    [
        "rawset(_G, 1, 1)",
        "rawset(cjson, 1, 1)",
        "cmsgpack.pack = nil",
        "struct.pack = nil",
        "table.insert(_G, 1)",
        "table.insert(cjson, 1)",
        "getmetatable('').__index[1] = 1",
        "getmetatable(cjson).__index[1] = 1",
    ],
)
def test_a_script_leaves_nothing_for_the_next(redis, change):
    assert isinstance(redis("EVAL", change, 0), Error)
    assert redis("EVAL", "return rawget(_G, 1) or cjson[1] or string[1]", 0) == NULL


def test_a_seed_repeats_random_numbers(redis):
    script = "math.randomseed(ARGV[1]) return {math.random(1e9), math.random(1e9)}"
    first, other, again = (redis("EVAL", script, 0, seed) for seed in (1, 2, 1))
    assert first == again != other
    assert redis("EVAL", script, 0, 7) == [298179468, 474525992], "version 0.2.0 draws these numbers"


@pytest.mark.parametrize(
    ("number", "text"),
    [("0.1", "0.1"), ("1e15", "1000000000000000"), ("1/3", "0.3333333333333333"), ("1e-7", "1e-7"), ("1e30", "1e+30")],
)
def test_a_number_as_an_argument_has_the_digits_of_redis_7_2(redis, number, text):
    assert redis("EVAL", f"return redis.call('echo', {number})", 0) == text.encode()
