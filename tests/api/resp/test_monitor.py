"""MONITOR, SLOWLOG and OBJECT. Beside a cluster, these tests use API processes on a SQL store."""

import re
import time
from collections.abc import Iterator

import pytest

from support.introspection import client_list
from support.pubsub import Sides, own_sides, read_to_the_end
from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, log_lines
from support.wait import until

ENDLESS = "while true do end"


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides("--threads", "3", "--slow-log", "10ms", "--script-time", "20ms") as made:
        yield made


@pytest.fixture
def redis(sides: Sides, connect_redis: Connect) -> RespConnection:
    connection = connect_redis(sides.listening)
    until(lambda: len(client_list(connection)) == 1, 20, "earlier connections are gone")
    return connection


@pytest.fixture
def monitor(sides: Sides, connect_redis: Connect, redis: RespConnection) -> RespConnection:
    connection = connect_redis(sides.listening)
    assert connection("MONITOR") == "OK"
    return connection


def address_of(connection: RespConnection) -> str:
    return "{}:{}".format(*connection.socket.getsockname())


def seen(monitor: RespConnection, sender: RespConnection) -> list[str]:
    """Returns the words of all commands so far."""
    sender("ECHO", "end")
    return list(iter(lambda: monitor.read().partition("] ")[2], '"ECHO" "end"'))


def test_a_line_has_the_form_of_redis(redis: RespConnection, monitor: RespConnection) -> None:
    redis.pipeline([("SELECT", 4), ("SET", 'a "b"\\', b"\r\n+OK\t\x00\xff")])
    monitor.read()
    found = re.fullmatch(r"(\d+\.\d{6}) \[4 (\S+)\] (.*)", monitor.read())
    assert found
    assert float(found[1]) == pytest.approx(time.time(), abs=60)
    assert (found[2], found[3]) == (address_of(redis), r'"SET" "a \"b\"\\" "\r\n+OK\t\x00\xff"')


def test_each_command_that_runs_is_shown_once(redis: RespConnection, monitor: RespConnection) -> None:
    shown = ["MULTI", "INCR n", "INFO", "EXEC", "DBSIZE", "BLPOP absent 0.01", "EVAL return 0", "MULTI"]
    redis.pipeline([line.split() for line in (*shown, "DEL n", "DISCARD", "FLY secret", "GET")])
    assert [line.replace('"', "") for line in seen(monitor, redis)] == [*shown, "DISCARD"]


def test_passwords_and_long_values_are_left_out(redis: RespConnection, monitor: RespConnection) -> None:
    redis("AUTH", "secret")
    redis("HELLO", 2, "AUTH", "default", "secret")
    redis("ECHO", "x" * 5000)
    redis("EXISTS", *["k"] * 200)
    auth, hello, echo, exists = seen(monitor, redis)
    assert (auth, hello) == ('"AUTH" "(redacted)"', '"HELLO"' + ' "(redacted)"' * 4)
    assert echo == f'"ECHO" "{"x" * 4096}... (904 more bytes)"'
    assert exists == '"EXISTS"' + ' "k"' * 126 + ' "... (74 more arguments)"'


def test_it_sees_all_threads(sides: Sides, connect_redis: Connect, monitor: RespConnection) -> None:
    senders = [connect_redis(sides.listening) for _ in range(20)]
    for number, sender in enumerate(senders):
        sender("ECHO", number)
    assert seen(monitor, senders[0]) == [f'"ECHO" "{number}"' for number in range(20)]


def test_reset_ends_it(redis: RespConnection, monitor: RespConnection) -> None:
    assert monitor("RESET") == "RESET"
    redis("PING")
    assert monitor("ECHO", "answer") == b"answer"


def test_monitors_are_few(sides: Sides, connect_redis: Connect, monitor: RespConnection) -> None:
    assert [connect_redis(sides.listening)("MONITOR") for _ in range(7)] == ["OK"] * 7
    late = connect_redis(sides.listening)
    assert_error(late("MONITOR"), "ERR a server may have 8 monitors")
    monitor.close()
    until(lambda: late("MONITOR") == "OK", 20, "the place is free")


@pytest.mark.slow
def test_a_monitor_that_does_not_read_is_closed(sides: Sides, redis: RespConnection, monitor: RespConnection) -> None:
    for _ in range(40):  # Each line has 1.6 MB.
        assert redis("EXISTS", *[b"\x01" * 4000] * 100) == 0
    until(lambda: log_lines(sides.listening, msg="a monitor was disconnected", reason="slow"), 20, "the warning")
    read_to_the_end(monitor)


# ---- SLOWLOG


def scripts_in_log(redis: RespConnection, *count: int) -> list[list]:
    """On a busy machine, other commands are slow, too."""
    return [entry for entry in redis("SLOWLOG", "GET", *count) if entry[3][0] == b"EVAL"]


def test_a_slow_command_has_its_entry(redis: RespConnection) -> None:
    redis.pipeline([("SLOWLOG", "RESET"), ("CLIENT", "SETNAME", "report")])
    assert_error(redis("EVAL", ENDLESS, 0, "x" * 200, *range(40)), "ERR")
    ((_, at, microseconds, words, address, name),) = scripts_in_log(redis)
    assert at == pytest.approx(time.time(), abs=60)
    assert 20_000 <= microseconds < 60_000_000
    assert words[:4] == [b"EVAL", ENDLESS.encode(), b"0", b"x" * 128 + b"... (72 more bytes)"]
    assert words[31:] == [b"... (13 more arguments)"]
    assert (address.decode(), name) == (address_of(redis), b"report")
    redis("SLOWLOG", "RESET")
    assert scripts_in_log(redis) == []


def test_waiting_for_a_key_is_not_slow(redis: RespConnection) -> None:
    redis("BLPOP", "absent", 2)
    assert all(entry[2] < 2_000_000 for entry in redis("SLOWLOG", "GET", -1) if entry[3][0] == b"BLPOP")


@pytest.mark.slow
def test_the_log_keeps_the_newest(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--slow-log", "1ms", "--script-time", "10ms"))
    for number in range(130):
        redis("EVAL", ENDLESS, 0, number)
    assert redis("SLOWLOG", "LEN") == 128
    assert [len(redis("SLOWLOG", "GET", *count)) for count in ((), (0,), (3,), (-1,), (1000,))] == [10, 0, 3, 128, 128]
    newest, before, *_ = scripts_in_log(redis, -1)
    assert (newest[3][3], before[3][3]) == (b"129", b"128") and newest[0] > before[0]
    assert_error(redis("SLOWLOG", "GET", -2), "ERR count should be greater than or equal to -1")
    assert redis("CONFIG", "GET", "slowlog*") == [b"slowlog-log-slower-than", b"1000", b"slowlog-max-len", b"128"]


def test_without_a_limit_nothing_is_slow(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--slow-log", "0s", "--script-time", "20ms"))
    redis("EVAL", ENDLESS, 0)
    assert redis.pipeline([("SLOWLOG", "LEN"), ("CONFIG", "GET", "slowlog-log-*")]) == [
        0,
        [b"slowlog-log-slower-than", b"-1"],
    ]


# ---- OBJECT


def test_object_names_the_stored_form(redis: RespConnection) -> None:
    redis.pipeline([("SET", "string", 1), ("SADD", "small", 1), ("RPUSH", "large", *range(5000))])
    encodings = [redis("OBJECT", "ENCODING", name) for name in ("string", "small", "large", "absent")]
    assert encodings == [b"raw", b"flat", b"paged", NULL]
    assert [redis("OBJECT", "REFCOUNT", name) for name in ("large", "absent")] == [1, NULL]
    for subcommand in ("IDLETIME", "FREQ"):
        assert_error(redis("OBJECT", subcommand, "string"), "ERR Armazem keeps no idle time")
        assert redis("OBJECT", subcommand, "absent") == NULL
