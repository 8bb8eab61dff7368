"""A script that does work finishes. Meanwhile reads go on, other writers wait, and SCRIPT KILL can end it."""

import contextlib
import select
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support.api_keys import create
from support.client import Client
from support.metrics import fetch_metrics
from support.resp import NULL, RespConnection, encode
from support.resp_checks import (
    REDIS_PORT,
    Connect,
    Start,
    assert_error,
    fill,
    log_lines,
    scan_pages,
    signed_in,
    store_timeouts,
)
from support.server import Server
from support.wait import SCALE, until

# Its string is too large for an ordinary attempt, so the metric shows when it runs as a large transaction.
WORKING = "local s = ('x'):rep(5e6) while true do redis.call('{}', 'undone') end"


def begin_working(server: Server, redis: RespConnection, evaluate: str = "EVAL", command: str = "incr") -> None:
    redis.send(encode(evaluate, WORKING.format(command), 0))
    until(lambda: fetch_metrics(server.address).value("armazem_memory_command_bytes") > 0, 30, "the script")


def test_reads_go_on_and_writers_wait(start_server: Start, connect_redis: Connect) -> None:
    timeout = 2 * SCALE
    server = start_server(*REDIS_PORT, *store_timeouts(f"{int(1000 * timeout)}ms"), "--threads", "1")
    script, writer, reader = (connect_redis(server) for _ in range(3))
    fill(writer, ["count", *map(str, range(1500))])
    begin_working(server, script)
    assert (len(scan_pages(reader)), reader("EVAL_RO", "return 7", 0)) == (2, 7)
    with (
        contextlib.closing(Client(server.address)) as http,
        contextlib.closing(Client(server.address)) as health,
        ThreadPoolExecutor() as pool,
    ):
        put = pool.submit(http.put, "other", b"1")
        writer.send(encode("INCR", "count"))
        end = time.monotonic() + 2 * timeout

        def has_outlasted_the_timeout() -> bool:
            assert reader("MGET", "count", "undone") == [b"1", NULL]
            assert health.request("GET", "/health/ready").status == 200
            return time.monotonic() > end

        until(has_outlasted_the_timeout, 60, "the end of the writers' timeout")
        assert reader("SCRIPT", "KILL") == "OK"
        assert put.result().status == 201
    assert_error(script.read(), "ERR Script killed by user")
    assert writer.read() == 2
    assert reader("GET", "undone") == NULL
    assert_error(reader("SCRIPT", "KILL"), "NOTBUSY")
    sha = reader("SCRIPT", "LOAD", WORKING.format("incr")).decode()
    until(lambda: log_lines(server, msg="a script has held other writes", sha=sha), 10, "the line of the log")


def test_a_write_whose_client_gives_up_runs_before_a_newer_one(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    script, impatient, newer, other = (connect_redis(server) for _ in range(4))
    begin_working(server, script)
    impatient.send(encode("RPUSH", "jobs", "abandoned"))
    assert select.select([impatient.socket], [], [], 1.2)[0] == []
    impatient.close()
    newer.send(encode("RPUSH", "jobs", "newer"))
    assert other("SCRIPT", "KILL") == "OK"
    assert (newer.read(), other("LRANGE", "jobs", 0, -1)) == (2, [b"abandoned", b"newer"])


def test_only_its_owner_or_an_admin_kills_a_script(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    keys = [create(tmp_path / "keys", "--allow", rights) for rights in ("read,script", "script", "script,admin")]
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    script, owner, other, admin = (signed_in(connect_redis(server), key) for key in (keys[0], *keys))
    for killer in (owner, admin):
        before = server.busy_seconds("armazem-large")
        script.send(encode("EVAL_RO", WORKING.format("get"), 0))
        until(lambda before=before: server.busy_seconds("armazem-large") > before + 0.1, 30, "the script")
        assert_error(other("SCRIPT", "KILL"), "NOTBUSY")
        assert killer("SCRIPT", "KILL") == "OK"
        assert_error(script.read(), "ERR Script killed by user")


def test_a_stop_ends_a_script_after_the_grace(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--grace", "100ms", "--script-time", "1h")
    begin_working(server, connect_redis(server))
    server.stop()
    assert connect_redis(server.restart())("GET", "undone") == NULL


def test_a_script_without_commands_ends_after_two_seconds(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    refused = connect_redis(server)("EVAL", "while true do end", 0)
    assert_error(refused, "ERR the script exceeded its limit of 2000 ms", "without a command", "--script-time")
    assert fetch_metrics(server.address).value("armazem_limit_refusals_total", limit="script-time") == 1


def test_a_table_may_have_a_million_elements(redis: RespConnection) -> None:
    assert redis("EVAL", "local t = {} for i = 1, 1e6 do t[i] = i end return #t", 0) == 1_000_000


def test_strings_that_differ_in_few_bytes_take_no_quadratic_time(redis: RespConnection) -> None:
    """Lua's own hash skips the digits. With it, this takes minutes, and the script is stopped."""
    source = """local rest, seen, count = ('x'):rep(300), {}, 0
        for i = 1, 2e5 do
          local job = string.format('%06d', i % 1e5) .. rest
          if not seen[job] then seen[job], count = true, count + 1 end
        end
        return count"""
    assert redis("EVAL", source, 0) == 100_000
