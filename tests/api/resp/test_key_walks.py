"""The commands that walk over keys take any cursor, show one moment, and read a bounded amount."""

import os
import re
import resource
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.resp import encode
from support.resp_checks import REDIS_PORT, MiB, fill, scan_pages, store_timeouts, walk
from support.slow_disk import failing_log_syncs, failing_syncs, slow_syncs
from support.wait import until

SCAN_BY_NUMBERS = """
local cursor, count = tonumber(ARGV[2]), 0
repeat
  local page = redis.call('scan', tostring(cursor), 'match', ARGV[1])
  cursor, count = tonumber(page[1]), count + #page[2]
until cursor == 0
return count
"""


@pytest.mark.parametrize("cursor", [6144, 2**64 - 1])
def test_a_cursor_of_another_server_begins_again(redis, key, cursor):
    names = [f"{key}/{number:04}".encode() for number in range(1500)]
    fill(redis, names)
    assert sum(scan_pages(redis, "MATCH", f"{key}/*", cursor=b"%d" % cursor), []) == names


def test_so_does_one_beyond_the_end_of_a_set(redis, key):
    redis("SADD", key, *range(5000))
    assert len(walk(redis, "SSCAN", key, 2**64 - 1, "COUNT", 1000)[1]) == 5000


@pytest.mark.parametrize("cursor", [0, 6144])
def test_lua_can_keep_a_cursor_as_a_number(redis, key, cursor):
    fill(redis, [f"{key}/{number}" for number in range(3000)])
    assert redis("EVAL", SCAN_BY_NUMBERS, 0, f"{key}/*", cursor) == 3000


@pytest.mark.parametrize("command", [("DBSIZE",), ("KEYS", "*9999")])
def test_a_walk_begins_again_when_the_database_is_opened_again(start_server, connect_redis, command):
    server = start_server(*REDIS_PORT)
    redis, writer = connect_redis(server), connect_redis(server)
    fill(redis, [f"m{number}" for number in range(50_000)])
    expected = redis(*command)
    writer("SELECT", 1)
    for _ in range(3):
        with failing_syncs(server):
            writer("SET", "k", 1)
        redis.send(encode(*command) * 5)
        assert writer("SET", "k", 2) == "OK"
        assert [redis.read() for _ in range(5)] == [expected] * 5


@pytest.mark.slow
def test_a_walk_ends_while_the_database_is_opened_again_and_again(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis, writer = connect_redis(server), connect_redis(server)
    for part in range(100):
        redis("MSET", *(word for number in range(1000) for word in (f"{part}/{number}", 1)))
    writer("SELECT", 1)
    with ThreadPoolExecutor() as pool:
        counting = pool.submit(redis, "DBSIZE")
        while not counting.done():
            with failing_log_syncs(server):
                writer("SET", "k", 1)
    assert counting.result() == 100_000


@pytest.mark.slow
def test_a_walk_that_has_outlasted_the_store_timeout_begins_again_too(start_server, connect_redis):
    timeout = 2
    server = start_server(*REDIS_PORT, *store_timeouts(f"{timeout}s"))
    redis, writer = connect_redis(server), connect_redis(server)
    costly_walk = ("KEYS", "*" + "a?" * 100 + "b")
    parts, seconds = 0, 0.0
    while seconds < 3 * timeout:
        for part in range(parts, parts := 2 * parts + 1):
            redis("MSET", *(word for number in range(1000) for word in (f"{'a' * 450}/{part}/{number}", 1)))
        begun = time.monotonic()
        assert redis(*costly_walk) == []
        seconds = time.monotonic() - begun
    writer("SELECT", 1)
    redis.send(encode(*costly_walk))
    writer("BLPOP", "nothing", timeout + 0.1)
    with failing_syncs(server):
        writer("SET", "k", 1)
    assert writer("SET", "k", 2) == "OK"
    assert redis.read() == []


@pytest.mark.parametrize("count", [(), ("COUNT", 10), ("COUNT", 1000)])
def test_large_values_do_not_end_the_first_page_of_a_scan(start_server, connect_redis, count):
    redis = connect_redis(start_server(*REDIS_PORT))
    names = [b"%03d" % number for number in range(100)]
    redis.pipeline([("SET", name, b"x" * 100_000) for name in names])
    assert redis("SCAN", 0, *count) == [b"0", names]
    assert redis("EVAL", "return redis.call('scan', 0, unpack(ARGV))", 0, *count) == [b"0", names]


@pytest.mark.slow
def test_a_key_that_is_renamed_meanwhile_counts_once(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis, mover = connect_redis(server), connect_redis(server)
    fill(redis, ["a", *(f"m{number}" for number in range(20_000))])
    with ThreadPoolExecutor() as pool:
        counting = pool.submit(lambda: {redis("DBSIZE") for _ in range(30)})
        while not counting.done():
            assert mover("RENAME", "a", "z") == mover("RENAME", "z", "a") == "OK"
    assert counting.result() == {20_001}


@pytest.mark.slow
def test_a_walk_keeps_its_moment_when_too_many_reads_wait(start_server, connect_redis):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    server = start_server(*REDIS_PORT)
    mover = connect_redis(server)
    fill(mover, ["a", *(f"m{number}" for number in range(100_000))])
    scripts, crowd, counters = ([connect_redis(server) for _ in range(count)] for count in (8, 1150, 8))
    assert {one("SELECT", 2) for one in crowd} == {"OK"}
    counts = []

    def count_behind_the_crowd():
        for one in scripts:
            one.send(encode("EVAL_RO", "return redis.call('dbsize')", 0))
        for one in *crowd, *counters:
            one.send(encode("DBSIZE"))
        counts.extend(one.read() for one in counters)
        assert all(isinstance(one.read(), int) for one in (*scripts, *crowd))

    with ThreadPoolExecutor() as pool:
        for _ in range(3):
            counting = pool.submit(count_behind_the_crowd)
            while not counting.done():
                assert mover("RENAME", "a", "z") == mover("RENAME", "z", "a") == "OK"
            counting.result()
    assert set(counts) == {100_001}


@pytest.mark.slow
@pytest.mark.parametrize("databases", [1, 40])
def test_large_values_are_not_all_read(start_server, connect_redis, databases):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for number in range(200):
        redis.pipeline([("SELECT", number % databases), ("SET", number, os.urandom(400_000))])
    server.stop()
    redis = connect_redis(server.restart())

    def read_by_readers():
        threads = [task for task in Path(f"/proc/{server.pid}/task").iterdir() if is_reader(task)]
        return sum(int((task / "io").read_text().split()[1]) for task in threads)

    before = read_by_readers()
    redis("RANDOMKEY")
    assert 0 < read_by_readers() - before < 20 * MiB

    def counted():
        return sum(map(int, re.findall(rb":keys=(\d+)", redis("INFO"))))

    assert counted() < 200 or databases > 1, "a plain INFO reads 32 MiB of a database"
    until(lambda: counted() == 200, 120, "the count of the background", every=0.2)


def test_they_do_not_wait_for_the_writer(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis, writer = connect_redis(server), connect_redis(server)
    fill(redis, ["a"])
    with slow_syncs(server, 60_000) as has_begun:
        writer.send(encode("SET", "b", 1))
        until(has_begun, 30, "the sync")
        assert redis.pipeline([("KEYS", "*"), ("DBSIZE",)] * 20) == [[b"a"], 1] * 20


def test_a_plain_info_counts_some_megabytes_at_once(start_server, connect_redis):
    redis = connect_redis(start_server(*REDIS_PORT))
    redis.pipeline([("SET", number, b"x" * 100_000) for number in range(60)])
    assert b"db0:keys=60," in redis("INFO")


def test_info_counts_again_after_a_flush_in_a_transaction(start_server, connect_redis):
    redis = connect_redis(start_server(*REDIS_PORT))
    redis("SELECT", 1)
    fill(redis, map(str, range(12_000)))
    until(lambda: b"db1:keys=12000," in redis("INFO", "keyspace"), 60, "the count", every=0.2)
    assert redis.pipeline([("MULTI",), ("FLUSHDB",), ("EXEC",)])[-1] == ["OK"]
    assert b"db1:" not in redis("INFO", "keyspace")


def test_a_cursor_of_another_database_begins_again(start_server, connect_redis):
    redis = connect_redis(start_server(*REDIS_PORT))
    redis.pipeline([("SET", "a", 1), ("SELECT", 1)])
    fill(redis, map(str, range(1500)))
    cursor, _ = redis("SCAN", 0)
    assert redis.pipeline([("SELECT", 0), ("SCAN", cursor)]) == ["OK", [b"0", [b"a"]]]


def is_reader(task):
    try:
        return (task / "comm").read_text().startswith("armazem-read")
    except OSError:  # Another thread has ended.
        return False
