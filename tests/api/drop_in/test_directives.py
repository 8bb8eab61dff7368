"""`armazem redis-server` takes the flags and the configuration of Redis, and is never more open than they ask."""

import json
import os
import re
import socket
import stat
from pathlib import Path

import pytest

from support.redis_volume import Volume
from support.resp import RespConnection
from support.server import STOP_SECONDS, run_to_exit
from support.wait import until

SECRET = "s3cret"


def assert_password(redis: RespConnection, password: str = SECRET) -> None:
    assert redis("GET", "a").text.startswith("NOAUTH")
    assert redis("AUTH", password) == "OK"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_as_editors_save_it(volume: Volume, encoding: str) -> None:
    text = 'RequirePass\t"a \\x62#"\r\n\r\n  # it\'s a comment\r\nDAEMONIZE Yes\r\nmaxmemory 1GB\r\ninclude more*.conf'
    (volume.path / "redis.conf").write_bytes(text.encode(encoding))
    (volume.path / "more.conf").write_text("maxclients 7\nreplicaof NO ONE\naclfile ''\nnotify-keyspace-events Ex\n")
    with volume.ours("redis.conf", "--daemonize no", "--save", "60", "1", "--maxclients", "77") as redis:
        assert_password(redis, "a b#")
        assert redis("CONFIG", "GET", "maxclients", "notify-*", "dir")[1::2] == [bytes(volume.path), b"77", b"xE"]
        assert redis("CONFIG", "GET", "maxmemory")[1] == b"1073741824"
    assert "daemonize replicaof" in volume.log()


def test_a_dump_above_maxmemory_is_evicted_only_after_a_confirmation(volume: Volume) -> None:
    with volume.theirs("--maxmemory", "100mb") as redis:
        assert set(redis.pipeline([*(("SET", number, "v" * 1000) for number in range(3000)), ("SAVE",)])) == {"OK"}
    limit = ("--maxmemory", "1mb", "--maxmemory-policy", "allkeys-lru")
    assert "ARMAZEM_EVICT_EXISTING=true" in volume.refusal(*limit)
    with volume.ours("--maxmemory", "1mb") as redis:
        assert redis("DBSIZE") == 3000
    with volume.ours(*limit, ARMAZEM_EVICT_EXISTING="true") as redis:
        until(lambda: 1000 < redis("DBSIZE") < 1050, 60, "the keys fit the limit")


@pytest.mark.parametrize(
    ("arguments", "variables"),
    [
        (["--save", "--requirepass", SECRET], {}),
        ([f"--requirepass {SECRET}"], {}),
        (["--requirepass", "other"], {"ARMAZEM_REDIS_PASSWORD": SECRET}),
        ([], {"REDIS_ARGS": f"--requirepass {SECRET}"}),
    ],
)
def test_the_password_holds_and_is_not_shown(volume: Volume, arguments: list[str], variables: dict[str, str]) -> None:
    with volume.ours(*arguments, ARMAZEM_PORT="0", **variables) as redis:
        assert redis("SAVE").text.startswith("NOAUTH")
        assert_password(redis)
        assert SECRET not in volume.log() + Path(f"/proc/{volume.process.pid}/cmdline").read_text()
        store = {"ARMAZEM_DATA": str(volume.path / "armazem")}
        assert run_to_exit("put", "a", "b", env=store)[0] != 0
        assert run_to_exit("put", "a", "b", env=store | {"ARMAZEM_REDIS_PASSWORD": SECRET})[0] == 0
        assert redis("GET", "a") == b"b"


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        (f"--requirepass={SECRET}", "unknown"),
        (f"--requirepas {SECRET}", "argument 1: requirepas"),
        ("--requirepass --appendonly yes", "exactly one value"),
        (f"--save 60 1 requirepass {SECRET}", "only numbers"),
        (f"--user default on >{SECRET} --loadmodule x", "(?s)no modules.*no ACL users"),
        pytest.param(f"--requirepass {SECRET * 1000}", "requirepass: ", id="long-password"),
        ("--appendonly maybe", "yes no"),
        ("--databases 257", "1 to 256"),
        ("--cluster-enabled yes", "no replication"),
        ("--syslog-enabled yes", "to syslog"),
        ("--supervised upstart", "no auto systemd"),
        ("--logfile missing/redis.log", "logfile: "),
        ("--slowlog-max-len 1024", "128 entries"),
        ("--locale-collate pt_PT", "their bytes"),
        ("--oom-score-adj yes", "OOMScoreAdjust"),
        ("--server-cpulist 0-1", "taskset"),
        ("--proto-max-bulk-len 1gb", "up to 64mb"),
        ("--client-output-buffer-limit normal 1mb 0 0", "--memory-budget"),
        ("--client-output-buffer-limit replica 0 0 0 pubsub 0 0 0", "--memory-budget"),
        ("--client-output-buffer-limit replica 0", "--memory-budget"),
        ("--maxmemory-policy oldest", "must be one of the following: volatile-lru"),
        ("--maxmemory much", "must be a memory value"),
        ("--maxmemory-clients 5%", "--memory-budget"),
        ("--shutdown-on-sigint never", "nosave"),
        ("--tcp-keepalive often", "a number"),
        ("--dir missing", "no folder"),
        ("missing.conf", "cannot read"),
        (".", "cannot read"),
    ],
)
def test_what_stops_the_start(volume: Volume, line: str, advice: str) -> None:
    said = volume.refusal(*line.split())
    assert re.search(advice, said) and SECRET not in said, said
    assert not list(volume.path.iterdir())


@pytest.mark.parametrize("name", ["redis-password", "user", "loadmodule"])
def test_an_empty_variable_does_not_hide_a_directive(volume: Volume, name: str) -> None:
    assert f"{name}: " in volume.refusal(f"--{name}", "")


@pytest.mark.parametrize("value", ["300s", "-1", ""])
def test_a_malformed_timeout_stops_the_start(volume: Volume, value: str) -> None:
    assert "timeout: " in volume.refusal("--timeout", value)


def test_the_defaults_of_redis_ask_for_nothing(volume: Volume) -> None:
    limits = ("normal 0 0 0", "replica 256mb 64mb 60", "pubsub 32mb 8388608 60 slave 1 2 3")
    lines = [f"client-output-buffer-limit {one}" for one in limits]
    lines += ["proto-max-bulk-len 512MB", "client-query-buffer-limit 1gb", "slowlog-max-len 128", "oom-score-adj no"]
    lines += ['logfile ""', 'locale-collate ""', "supervised auto", "syslog-enabled no", "maxmemory-clients 0"]
    (volume.path / "redis.conf").write_text("\n".join(lines))
    with volume.ours("redis.conf") as redis:
        assert redis("SET", "a", bytes(2 << 20)) == "OK"


def test_a_lower_limit_for_values_holds(volume: Volume) -> None:
    with volume.ours("--proto-max-bulk-len", "1mb") as redis:
        assert redis("SET", "a", bytes(1 << 20)) == "OK"
        assert "allows 1048576" in redis("APPEND", "a", "x").text


def test_other_programs_find_the_log_and_the_process(volume: Volume) -> None:
    log, pid_file = volume.path / "redis.log", volume.path / "redis.pid"
    log.write_text("earlier\n")
    with volume.starting("--logfile", log.name, "--pidfile", pid_file.name) as server:
        until(lambda: "Ready to accept" in log.read_text(), 120, "the start")
        assert pid_file.read_text() == f"{server.pid}\n" and pid_file.stat().st_mode & stat.S_IROTH
        rotated = log.rename(volume.path / "redis.log.1")
        until(log.exists, 30, "the new log")
        server.terminate()
        assert server.wait(STOP_SECONDS) == 0
    assert rotated.read_text().startswith("earlier\n") and "stopped" in log.read_text()
    assert not pid_file.exists() and volume.log() == ""


def seconds_until_probe(redis: RespConnection) -> float | None:
    """Reads the timer of the server's socket, once that no longer waits for an acknowledgement."""
    ends = [f":{address[1]:04X}" for address in (redis.socket.getpeername(), redis.socket.getsockname())]

    def timer() -> list[str]:
        rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
        timers = (row[5].split(":") for row in rows if [row[1][-5:], row[2][-5:]] == ends and row[3] == "01")
        return next((one for one in timers if one[0] in ("00", "02")), [])

    assert redis("PING") == "PONG"
    kind, ticks = until(timer, 30, "the idle socket")
    return int(ticks, 16) / os.sysconf("SC_CLK_TCK") if kind == "02" else None


def test_tcp_keepalive_holds_for_new_connections(volume: Volume) -> None:
    with volume.ours("--tcp-keepalive", "3000") as redis:
        assert 2000 < (seconds_until_probe(redis) or 0) <= 3000
        assert redis("CONFIG", "SET", "tcp-keepalive", 0) == "OK"
        with RespConnection(volume.address) as later:
            assert seconds_until_probe(later) is None


def test_a_password_that_would_be_ignored(volume: Volume) -> None:
    assert "ARMAZEM_WITHOUT_KEYS" in volume.refusal("--requirepass", "", REDIS_PASSWORD=SECRET)
    with volume.ours(REDIS_PASSWORD=SECRET, ARMAZEM_WITHOUT_KEYS="true") as redis:
        assert redis("FLUSHALL") == "OK"


def test_protected_mode_keeps_to_loopback(volume: Volume) -> None:
    with volume.ours("--bind", "*", "127.0.0.2"), RespConnection(("127.0.0.2", volume.address[1])) as second:
        assert second("PING") == "PONG"
    assert {json.loads(line).get("address") for line in volume.log().splitlines()} == {None, "127.0.0.1", "127.0.0.2"}


def test_a_socket_is_the_only_door(volume: Volume) -> None:
    with volume.starting("--port", "0", "--unixsocket", "s", "--unixsocketperm", "770"):
        volume.wait_until_ready()
        assert stat.S_IMODE((volume.path / "s").stat().st_mode) == 0o770
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(str(volume.path / "s"))
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"
    assert '"port"' not in volume.log()


@pytest.mark.slow
def test_every_setting_of_valkey_is_known(volume: Volume) -> None:
    with volume.theirs(server="valkey-9.1") as redis:
        names = redis("CONFIG", "GET", "*")[::2]
    (volume.path / "all.conf").write_bytes(b"".join(name + b" 1\n" for name in names))
    assert len(names) > 200 and "it is unknown" not in volume.refusal("all.conf")
