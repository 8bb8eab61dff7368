"""Scripts that find their keys while they run."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.resp import NULL, NULL_ARRAY, RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, fill
from support.server import Server

# As in BullMQ's `clean`, a job takes five commands on six names, of which most do not exist.
CLEAN = """
local jobs = redis.call('zrangebyscore', KEYS[1], 0, ARGV[2], 'limit', 0, ARGV[3])
for _, id in ipairs(jobs) do
  local job = ARGV[1] .. id
  if redis.call('hmget', job, 'finishedOn')[1] and redis.call('exists', job .. ':lock') == 0 then
    redis.call('hget', job, 'deid')
    redis.call('hmget', job, 'parentKey', 'parent')
    redis.call('del', job, job .. ':logs', job .. ':dependencies', job .. ':processed', job .. ':failed')
  end
end
for first = 1, #jobs, 7000 do redis.call('zrem', KEYS[1], unpack(jobs, first, math.min(first + 6999, #jobs))) end
return #jobs
"""
# WordPress's object cache flushes a prefix in this way.
DELETE_BY_SCAN = """
local cursor, deleted = '0', 0
repeat
  local page = redis.call('scan', cursor, 'match', ARGV[1])
  cursor = page[1]
  for _, name in ipairs(page[2]) do deleted = deleted + redis.call('del', name) end
until cursor == '0'
return deleted
"""
DELETE_BY_KEYS = """
local deleted = 0
for _, name in ipairs(redis.call('keys', ARGV[1])) do deleted = deleted + redis.call('del', name) end
return deleted
"""


def test_a_script_deletes_the_keys_that_a_set_names(redis: RespConnection, key: str) -> None:
    page, script = f"{key}:page", "for _, k in ipairs(redis.call('smembers', KEYS[1])) do redis.call('del', k) end"
    assert redis.pipeline([("SET", page, "old"), ("SADD", key, page)]) == ["OK", 1]
    assert redis.pipeline([("EVAL", f"{script} return 1", 1, key), ("GET", page)]) == [1, NULL]


def test_a_script_follows_a_long_chain_of_keys(redis: RespConnection, key: str) -> None:
    """A SQL store learns of only one more key in each pass."""
    assert redis("MSET", *(word for link in range(30) for word in (f"{key}:{link}", link + 1))) == "OK"
    follow = "local at = 0 while redis.call('exists', ARGV[1] .. at) == 1 do at = redis.call('get', ARGV[1] .. at) end "
    assert redis("EVAL_RO", follow + "return at", 0, f"{key}:") == b"30"
    assert redis("EVAL", follow + "return redis.call('incr', ARGV[1] .. at)", 0, f"{key}:") == 1
    assert redis("GET", f"{key}:30") == b"1"


@pytest.mark.slow
def test_a_script_cleans_thousands_of_jobs(server: Server, redis: RespConnection, key: str) -> None:
    # A cluster needs seconds for 10,000, so a busy machine would reach the timeout of the store.
    jobs = 10_000 if server.owned else 2000
    for first in range(0, jobs + 1000, 1000):
        numbers = range(first, first + 1000)
        assert set(redis.pipeline([("HSET", f"{key}:{n}", "finishedOn", n, "data", "x" * 200) for n in numbers])) == {2}
        assert redis("ZADD", key, *(word for number in numbers for word in (number, number))) == 1000
    assert redis("EVAL", CLEAN, 1, key, f"{key}:", 10**6, jobs) == jobs
    kept = range(jobs, jobs + 1000)
    assert redis("ZRANGE", key, 0, -1) == [b"%d" % number for number in kept]
    assert set(redis("KEYS", f"{key}:*")) == {f"{key}:{number}".encode() for number in kept}


@pytest.mark.parametrize("script", [DELETE_BY_SCAN, DELETE_BY_KEYS], ids=["scan", "keys"])
def test_a_script_deletes_several_pages_of_a_prefix(redis: RespConnection, key: str, script: str) -> None:
    fill(redis, [key, *(f"{key}:{number}" for number in range(2500))])
    changes = [("DEL", f"{key}:7"), ("RPUSH", f"{key}:list", "a"), ("SET", f"{key}:expired", 1, "PXAT", 1)]
    *_, answers = redis.pipeline([("MULTI",), *changes, ("EVAL", script, 0, f"{key}:*"), ("EXEC",)])
    assert answers == [1, 1, "OK", 2500]
    assert redis("KEYS", f"{key}*") == [key.encode()]


def test_a_script_stays_in_its_database(redis: RespConnection, key: str) -> None:
    look = "return {redis.call('get', ARGV[1]), redis.call('keys', ARGV[1])}"
    assert redis.pipeline([("SET", key, 0), ("SELECT", 1), ("EVAL", look, 0, key)]) == ["OK", "OK", [NULL, []]]
    assert redis("EVAL", f"redis.call('set', ARGV[1], 1) {look}", 0, key) == [b"1", [key.encode()]]
    assert redis.pipeline([("SELECT", 0), ("GET", key)]) == ["OK", b"0"]


def test_a_write_to_an_undeclared_key_ends_a_watch(redis: RespConnection, key: str) -> None:
    write = ("EVAL", "return redis.call('lpush', ARGV[1], 1)", 0, key)
    assert redis.pipeline([("WATCH", key), write, ("MULTI",), ("EXEC",)]) == ["OK", 1, "OK", NULL_ARRAY]


def test_trimming_nothing_ends_a_watch(redis: RespConnection, key: str) -> None:
    commands = [("RPUSH", key, "a"), ("WATCH", key), ("LTRIM", key, 0, -1), ("MULTI",), ("EXEC",)]
    assert redis.pipeline(commands) == [1, "OK", "OK", "OK", NULL_ARRAY]


def test_a_script_may_choose_a_key_at_random(redis: RespConnection, key: str) -> None:
    create = "local name = ARGV[1] .. math.random(1e15) redis.call('set', name, 'x') return name"
    names = {redis("EVAL", create, 0, key) for _ in range(3)}
    assert redis("MGET", *names) == [b"x"] * 3


def test_a_script_moves_a_key_to_another_database(redis: RespConnection, key: str) -> None:
    move = ("EVAL", "return redis.call('move', ARGV[1], 1)", 0, key)
    commands = [("SET", key, "v"), move, ("GET", key), ("SELECT", 1), ("GETDEL", key), ("SELECT", 0)]
    assert redis.pipeline(commands) == ["OK", 1, NULL, "OK", b"v", "OK"]


def test_a_script_that_may_only_read_cannot_write_undeclared_keys(redis: RespConnection, key: str) -> None:
    assert_error(redis("EVAL_RO", "redis.call('set', ARGV[1], 1)", 0, key), "ERR Write commands are not allowed")
    assert redis("EXISTS", key) == 0


def test_scripts_that_create_the_same_keys_lose_no_update(server: Server, connect_redis: Connect, key: str) -> None:
    add = "for i = 1, 2 do redis.call('set', ARGV[i], (redis.call('get', ARGV[i]) or 0) + 1) end return 1"
    pairs = [[f"{key}:{number}:{side}" for side in "ab"] for number in range(25)]

    def count(client: int) -> None:
        with RespConnection(server.redis_address) as redis:
            for pair in pairs:
                assert redis("EVAL", add, 0, *(pair if client % 2 else pair[::-1])) == 1

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(count, range(4)))
    assert connect_redis(server)("MGET", *sum(pairs, [])) == [b"4"] * 50


@pytest.mark.slow
def test_the_write_of_a_script_without_keys_outlives_a_crash(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    assert connect_redis(server)("EVAL", "return redis.call('incr', 'count')", 0) == 1
    server.kill()
    assert connect_redis(server.restart())("GET", "count") == b"1"
