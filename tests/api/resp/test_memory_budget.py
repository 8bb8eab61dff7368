"""One budget bounds what clients can make large. Requests wait for it, and only what can never fit is refused."""

import contextlib
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, held_bytes, log_lines
from support.server import Server, binary
from support.wait import until

SMALL_BUDGET = (*REDIS_PORT, "--memory-budget", "32MiB")
VALUE = b"v" * MiB
XADD_OF_ALL = "redis.call('xadd', 'made', '*', unpack(t))"
TOO_LARGE = {
    "sort-store": [("SORT", "list", "BY", "no", "GET", "mi*", "STORE", "made")],
    "sort-answer": [("SORT", "list", "BY", "no", "GET", "mi*")],
    "sort-lookups": [("SORT", "list", "BY", "no", *["GET", "#"] * 20_000, "STORE", "made")],
    "mget": [("MGET", *["mib"] * 2_000)],
    "repetitions": [("SRANDMEMBER", "set", -100_000)],
    "copies": [("MULTI",), ("SET", "made", 1), *(("COPY", "mib", f"copy:{i}") for i in range(2_000)), ("EXEC",)],
    "script-strings": [("EVAL", "local t = {} for i = 1, 1e9 do t[i] = redis.call('get', 'mib') .. i end", 0)],
    "script-string": [("EVAL", "redis.call('set', 'made', 1) pcall(string.rep, 'x', 2^30)", 0)],
    "script-pages": [("EVAL", "while true do redis.call('rpush', 'made', ARGV[1]) end", 0, b"j" * 1_000)],
    "script-keys": [("EVAL", "for i = 1, 1e9 do redis.call('set', 'made' .. i, 1) end", 0)],
    "script-messages": [("EVAL", "while true do redis.call('publish', 'c', ARGV[1]) end", 0, VALUE)],
    "script-arguments": [("EVAL", "local t = {} for i = 1, 4000 do t[i] = ARGV[1] end " + XADD_OF_ALL, 0, VALUE)],
    "multi": [("MULTI",), *[("SET", "made", VALUE)] * 400, ("EXEC",)],
    "request": [("RPUSH", "made", *[VALUE] * 100)],
    "watch": [("WATCH", *["k"] * 500_000)],
    "subscribe": [("PSUBSCRIBE", *range(10_000))],
}


@pytest.fixture(scope="module")
def small_machine():
    if os.environ.get("ARMAZEM_URL") or re.search(rb"__[at]san_init", Path(binary()).read_bytes()):
        pytest.skip("it needs a server of its own, without the memory that a sanitizer takes")
    with contextlib.closing(Server(*REDIS_PORT, "--threads", "2", prefix=("prlimit", f"--data={1024 * MiB}"))) as own:
        with RespConnection(own.start().redis_address) as redis:
            redis.pipeline([("SET", "mib", VALUE), ("RPUSH", "list", *["b"] * 1_000), ("SADD", "set", VALUE)])
        yield own


def refusals(server: Server) -> float:
    return fetch_metrics(server.address).value("armazem_limit_refusals_total", limit="memory-budget")


@pytest.mark.slow
@pytest.mark.parametrize("name", TOO_LARGE)
def test_with_1_gib_what_cannot_fit_is_refused(small_machine: Server, connect_redis: Connect, name: str) -> None:
    redis, before = connect_redis(small_machine), refusals(small_machine)
    for command in TOO_LARGE[name]:
        answer = redis(*command)
    assert_error(answer, "", "--memory-budget", "at least")
    assert redis("DBSIZE") == 3
    assert refusals(small_machine) == before + 1
    until(lambda: log_lines(small_machine, limit="memory-budget"), 10, "the line of the log")


@pytest.mark.slow
def test_with_1_gib_many_large_transactions_finish_at_once(small_machine: Server, connect_redis: Connect) -> None:
    """Together they fill the budget, but each is too small to make the allocator release its free memory."""

    def write(redis: RespConnection) -> object:
        return redis.pipeline([("MULTI",), *[("SET", "mib", VALUE)] * 30, ("EXEC",)])[-1]

    with ThreadPoolExecutor(12) as pool:
        assert list(pool.map(write, [connect_redis(small_machine) for _ in range(12)])) == [["OK"] * 30] * 12


def test_with_1_gib_values_have_16_mib(small_machine: Server, connect_redis: Connect) -> None:
    redis, value = connect_redis(small_machine), os.urandom(16 * MiB)
    assert redis("EVAL", "return redis.call('rpush', 'large', ARGV[1])", 0, value) == 1
    assert redis("BLPOP", "large", 1) == [b"large", value]
    assert_error(redis("SET", "large", value + b"x"), "ERR the value would have", "--value-max")


@pytest.mark.slow
def test_transactions_that_fit_only_one_at_a_time_all_finish(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*SMALL_BUDGET)

    def add(redis: RespConnection) -> object:
        return redis.pipeline([("MULTI",), *[("SET", "same", VALUE)] * 6, ("INCR", "count"), ("EXEC",)])[-1]

    with ThreadPoolExecutor(12) as pool:
        answers = list(pool.map(add, [connect_redis(server) for _ in range(12)]))
    assert refusals(server) == 0, answers
    assert sorted(answer[-1] for answer in answers) == list(range(1, 13))
    until(lambda: held_bytes(server.address) == 0, 10, "the memory to return")


def fill_budget(redis: RespConnection) -> None:
    """The open transaction has the overdraft, and nearly all that its client may have of the pool."""
    assert redis("MULTI") == "OK"
    for _ in range(47):
        assert redis.pipeline([("SET", "held", b"h" * 7_400)] * 64) == ["QUEUED"] * 64


def test_requests_and_answers_wait_for_memory(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*SMALL_BUDGET)
    holder, reader, small = (connect_redis(server) for _ in range(3))
    assert small("SET", "large", VALUE) == "OK"
    until(lambda: held_bytes(server.address) == 0, 10, "the memory to return")
    fill_budget(holder)
    with ThreadPoolExecutor() as pool, contextlib.closing(Client(server.address)) as http:
        put = pool.submit(http.put, "body", VALUE)
        written = pool.submit(connect_redis(server), "SET", "request", VALUE)
        reader.send(encode("GET", "large"))
        until(lambda: fetch_metrics(server.address).value("armazem_memory_waiting_requests") == 3, 30, "three to wait")
        assert small("INCR", "count") == 1
        assert holder("DISCARD") == "OK"
        assert (put.result().status, written.result(), reader.read()) == (201, "OK", VALUE)


def test_a_silent_connection_loses_memory_that_others_wait_for(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*SMALL_BUDGET)
    holder = connect_redis(server)
    fill_budget(holder)
    assert connect_redis(server)("SET", "large", VALUE) == "OK"
    assert holder.rest() == b""


def test_a_blocked_connection_does_not_keep_the_overdraft(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*SMALL_BUDGET)
    holder = connect_redis(server)
    assert holder("WATCH", *(f"{i:0200}" for i in range(9_000))) == "OK"
    holder.send(encode("BRPOP", "none", 0))
    assert connect_redis(server)("EVAL", "return #('x'):rep(6e6)", 0) == 6_000_000
    assert holder.rest() == b""


@pytest.mark.slow
def test_a_search_needs_no_memory_for_what_it_has_passed(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*SMALL_BUDGET))
    for _ in range(50):
        redis("RPUSH", "list", *[b"j" * 1_000] * 1_000)
    assert redis("RPUSH", "list", "old") == 50_001
    assert redis("LPOS", "list", "old") == 50_000
    assert redis("LREM", "list", 0, "old") == 1
    absent = "for i = 1, 2e5 do redis.call(i % 100 == 0 and 'incr' or 'del', 'k' .. i % 1e5) end"
    redis("EVAL", absent, 0)
    assert redis("MGET", *(f"k{i}" for i in range(0, 100_000, 100))) == [b"2"] * 1_000
    assert redis("DBSIZE") == 1_001


# BullMQ removes jobs like this. With 'fail', all is undone, and with 'reset', each job is made anew.
REMOVE_JOBS = """
for id = 1, ARGV[1] do
  redis.call('hmget', 'job:' .. id, 'parent', 'parentKey', 'deid')
  redis.call('del', 'job:' .. id, 'job:' .. id .. ':logs')
  if ARGV[2] == 'reset' then redis.call('hset', 'job:' .. id, 'data', id) end
end
if ARGV[2] == 'fail' then string.rep('x', 2^30) end
return redis.call('hset', 'job:' .. ARGV[1], 'new', 1) + redis.call('exists', 'job:' .. ARGV[1] - 1)"""


def add_100_mb_of_jobs(redis: RespConnection, data: bytes) -> int:
    jobs = 100_000_000 // len(data)
    for first in range(1, jobs + 1, 20):
        redis.pipeline([("HSET", f"job:{id}", "data", data) for id in range(first, min(first + 20, jobs + 1))])
    return jobs


def test_a_deleted_value_is_not_loaded_when_its_key_is_used_again(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*SMALL_BUDGET))
    jobs = add_100_mb_of_jobs(redis, os.urandom(12_000))
    assert redis("EVAL", REMOVE_JOBS, 0, jobs, "reset") == 2
    assert (redis("DBSIZE"), redis("HGETALL", "job:7")) == (jobs, [b"data", b"7"])


@pytest.mark.parametrize("job_bytes", [12_000, 100_000], ids=["one-record", "pages"])
def test_a_script_needs_no_memory_for_what_it_has_deleted(start_server: Start, connect_redis: Connect, job_bytes):
    redis, data = connect_redis(start_server(*SMALL_BUDGET)), os.urandom(job_bytes)
    jobs = add_100_mb_of_jobs(redis, data)
    failed, kept = redis.pipeline([("EVAL", REMOVE_JOBS, 0, jobs, "fail"), ("HGET", f"job:{jobs}", "data")])
    assert_error(failed, "ERR", "it needs at least 10")
    assert kept == data
    assert redis("EVAL", REMOVE_JOBS, 0, jobs) == 1
    assert (redis("DBSIZE"), redis("HGETALL", f"job:{jobs}")) == (1, [b"new", b"1"])
