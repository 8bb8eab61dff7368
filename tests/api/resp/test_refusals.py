"""Applications swallow errors, so the server logs each kind of refused command once, and counts all."""

from pathlib import Path
from typing import Any

import pytest

from support.metrics import fetch_metrics
from support.pubsub import own_sides
from support.real_redis import real_redis
from support.resp_checks import REDIS_PORT, Connect, Start, is_error, log_lines
from support.server import Server

METRIC = "armazem_resp_command_refusals_total"
SECRET = "hunter2"
# Each has a call, its name and reason in the log, and a part of its remedy.
EVERYWHERE = [
    ("FLUSHDB", "flushdb", "flush", "--redis-allow-flush"),
    ("FLUSHALL", "flushall", "flush", "--redis-allow-flush"),
    (f"HEXPIRE {SECRET} 1 FIELDS 1 f", "hexpire", "unknown", "do not expire"),
    ("BgSave", "bgsave", "unknown", "armazem backup"),
    (f"JSON.{SECRET}", "json.*", "unknown", "modules"),
    (SECRET, "other", "unknown", "list of Redis commands"),
    (f"XINFO {SECRET}", "xinfo", "unknown", "list of Redis commands"),
    (f"PUBSUB {SECRET}", "pubsub", "unknown", "list of Redis commands"),
    ("MEMORY STATS", "memory|stats", "unknown", "INFO"),
    ("COMMAND DOCS", "command|docs", "probe", "none is needed"),
    (f"SET k v IFEQ {SECRET}", "set", "syntax", "Redis 7.2"),
    ("EXPIRE k 1 SOON", "expire", "syntax", "Redis 7.2"),
    ("GET", "get", "syntax", "Redis 7.2"),
    ("XREAD NEW STREAMS k 0", "xread", "syntax", "Redis 7.2"),
    (f"SCAN {SECRET}", "scan", "cursor", "unchanged"),
    ("OBJECT IDLETIME of-http", "object|idletime", "unsupported", "let unused keys expire"),
]
ONLY = {
    "alone": [
        (f"CONFIG SET requirepass {SECRET}", "config|set", "unsupported", "settings"),
        (f"AUTH a b {SECRET}", "auth", "syntax", "Redis 7.2"),
    ],
    "multi": [(f"AUTH {SECRET}", "auth", "in_multi", "outside MULTI")],
    "call": [("CLIENT ID", "client|id", "in_script", "outside the script")],
    "pcall": [],
}


def commands_for(way: str, call: str) -> list[list[str]]:
    if way == "alone":
        return [call.split()]
    if way == "multi":
        return [["MULTI"], call.split(), ["EXEC"]]
    # On SQL, a key that was not declared makes the script run twice.
    return [["EVAL", f"redis.call('get', 'undeclared') redis.{way}(unpack(ARGV))", "0", *call.split()]]


def refusals_in_log(server: Server) -> list[dict[str, Any]]:
    server.stop()
    return [line for line in log_lines(server) if "remedy" in line and "command" in line]


@pytest.mark.parametrize("way", ONLY)
def test_each_kind_is_logged_once_and_counted(connect_redis: Connect, make_client: Any, way: str) -> None:
    cases = EVERYWHERE + ONLY[way]
    with own_sides("--slow-log", "1m") as sides:
        server = sides.sending
        make_client(server).put("of-http", b"the guard of database 0 protects this")
        for _ in range(3):
            connect_redis(server).pipeline([command for call, *_ in cases for command in commands_for(way, call)])
        metrics = fetch_metrics(server.address, METRIC)
        lines = refusals_in_log(server)
    assert (len(lines), metrics.total(METRIC)) == (len(cases), 3 * len(cases)), lines
    remedies = {(line["command"], line["reason"]): line["remedy"] for line in lines}
    for call, command, reason, remedy in cases:
        assert remedy in remedies[command, reason], call
        assert metrics.value(METRIC, command=command, reason=reason) == 3, call
    assert SECRET not in server.log()


def test_made_up_names_do_not_crowd_out_real_ones(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    connect_redis(server).pipeline([*([f"name{number}"] for number in range(2000)), ["SWAPDB", 1, 2]])
    assert sorted(fetch_metrics(server.address, METRIC).samples.values()) == [1, 2000]
    assert [line["command"] for line in refusals_in_log(server)] == ["other", "swapdb"]


def test_the_errors_of_ordinary_work_are_no_refusals(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    redis.pipeline([("SET", "k", "-ERR syntax error"), ("GET", "k")])
    failing = [("INCR", "k"), ("LPOP", "k"), ("EVALSHA", "0" * 40, 0), ("EVAL", "return {err='ERR syntax error'}", 0)]
    assert all(map(is_error, redis.pipeline(failing)))
    assert refusals_in_log(server) == []


def test_each_missing_command_of_the_peer_has_its_name_in_the_log(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    with real_redis(tmp_path) as peer:
        if peer.version > (7, 2):
            pytest.skip("versions after Redis 7.2 keep adding commands")
        missing = {row[0] for row in connect_redis(peer)("COMMAND")} - set(redis("COMMAND", "LIST"))
    redis.pipeline([[name] for name in missing])
    assert {line["command"].encode() for line in refusals_in_log(server)} == missing
