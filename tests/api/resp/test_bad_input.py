"""Bad input gets a clear error, changes nothing, and takes a bounded amount of memory."""

import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.api_keys import create
from support.metrics import fetch_metrics
from support.resp import NULL, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, held_bytes, is_error, signed_in
from support.server import Server
from support.wait import until

MALFORMED = {
    "count-is-no-number": b"*x\r\n",
    "count-without-return": b"*1\n",
    "count-without-end": b"*" + b"1" * 40,
    "too-many-arguments": b"*2147483648\r\n",
    "no-bulk-string": b"*1\r\n:1\r\n",
    "negative-length": b"*1\r\n$-1\r\n",
    "huge-length": b"*1\r\n$9223372036854775807\r\n",
    "length-beyond-64-bits": b"*1\r\n$18446744073709551617\r\n",
    "longer-than-its-length": b"*1\r\n$3\r\nPING\r\n",
    "longer-than-redis-allows": b"*1\r\n$536870913\r\n",
    "malformed-while-it-is-dropped": b"*200000\r\n$3\r\nDEL\r\n$1\r\nab\r\n",
    "open-quote": b'SET a "b\r\n',
    "endless-line": b"a" * 70_000,
}


def test_an_unknown_command_leaves_the_connection_usable(redis: RespConnection) -> None:
    assert_error(redis("FLY", "a\r\n+OK"), "ERR unknown command 'FLY', with args beginning with: 'a  +OK'")
    assert len(redis("x" * 100_000, "y" * 100_000).text) < 400
    assert_error(redis("GET"), "ERR wrong number of arguments for 'get' command")
    redis.send(b"\r\n*0\r\n*-1\r\n")
    assert redis("PING") == "PONG"


def test_a_command_that_is_left_out_says_so(redis: RespConnection) -> None:
    for name in ("DUMP", "restore"):
        assert_error(redis(name, "a"), f"ERR unknown command '{name}'", "no DUMP or RESTORE", "armazem export")
    for name in ("FUNCTION", "FCALL", "fcall_ro"):
        assert_error(redis(name, "list"), f"ERR unknown command '{name}'", "no functions; use EVAL")


@pytest.mark.parametrize("wire", MALFORMED.values(), ids=MALFORMED.keys())
def test_a_protocol_error_ends_the_connection(server: Server, connect_redis: Connect, key: str, wire: bytes) -> None:
    redis = connect_redis(server)
    redis.send(encode("SET", key, "before") + wire + encode("SET", key, "after"))
    assert redis.read() == "OK"
    assert_error(redis.read(), "ERR Protocol error: ")
    assert redis.rest() == b""
    assert connect_redis(server)("GET", key) == b"before"


@pytest.mark.parametrize("method", ["GET", "POST", "PUT", "OPTIONS", "SET"])
def test_an_http_request_runs_no_command(server: Server, connect_redis: Connect, key: str, method: str) -> None:
    redis = connect_redis(server)
    redis.send(f"{method} /{key} HTTP/1.1\r\nHost: localhost\r\n\r\nSET {key} body\r\n".encode())
    assert redis.rest() == b""
    assert connect_redis(server)("EXISTS", key, f"/{key}") == 0


def test_a_command_that_is_cut_off_has_no_effect(server: Server, connect_redis: Connect, key: str) -> None:
    for wire in (encode("SET", key, "value")[:-3], encode("MULTI") + encode("SET", key, "value")):
        redis = connect_redis(server)
        redis.send(wire)
        redis.socket.shutdown(socket.SHUT_WR)
        assert b"*" not in redis.rest()
        assert connect_redis(server)("GET", key) == NULL


def test_a_value_over_the_limit_changes_nothing(redis: RespConnection, key: str, value_max: int) -> None:
    largest, too_large = b"x" * value_max, b"y" * (value_max + 1)
    assert redis("SET", key, largest) == "OK"
    for command in (
        ("SET", key, too_large),
        ("APPEND", key, "y"),
        ("SETRANGE", key, 2**62, "y"),
        ("MSET", key, "y", f"{key}-2", too_large),
    ):
        assert_error(redis(*command), "ERR the value would have", "--value-max")
    assert [redis("MGET", key, f"{key}-2") == [largest, NULL]] == [True]
    assert redis("DEL", key) == 1


def test_a_command_on_the_wrong_type_changes_nothing(redis: RespConnection, key: str) -> None:
    string, fields, members = (f"{key}-{kind}" for kind in "abc")
    redis.pipeline([("SET", string, "1"), ("HSET", fields, "f", "1"), ("SADD", members, "m")])
    for command in (
        ("INCR", fields),
        ("APPEND", members, "x"),
        ("GETDEL", fields),
        ("SET", members, "x", "GET"),
        ("HSET", string, "f", "2"),
        ("HDEL", members, "m"),
        ("SADD", fields, "f"),
        ("SMOVE", members, string, "m"),
        ("LPUSH", members, "e"),
        ("ZADD", fields, 1, "m"),
        ("ZUNIONSTORE", members, 1, string),
    ):
        assert_error(redis(*command), "WRONGTYPE")
    assert redis.pipeline([("GET", string), ("HGETALL", fields), ("SMEMBERS", members)]) == [b"1", [b"f", b"1"], [b"m"]]


@pytest.mark.parametrize("count", [-(2**63), -(2**63) + 1, -100_001])
def test_huge_counts_are_refused(redis: RespConnection, key: str, count: int) -> None:
    redis.pipeline([("HSET", key, "f", "v"), ("SADD", f"{key}-set", "m")])
    assert_error(redis("HRANDFIELD", key, count), "ERR value is out of range")
    assert_error(redis("SRANDMEMBER", f"{key}-set", count), "ERR value is out of range")
    assert redis("HRANDFIELD", key, 2**62) == [b"f"]


@pytest.mark.slow
def test_matching_has_a_limit(start_server: Start, connect_redis: Connect, tmp_path: Path, key: str) -> None:
    api_key = create(tmp_path / "keys", "--allow", "read,write")
    redis = signed_in(connect_redis(start_server(*REDIS_PORT, "--keys", tmp_path / "keys")), api_key)
    assert redis("SADD", key, b"a" * 1_000_000, "aab") == 2
    commands = [("SADD", key, "ab"), ("SSCAN", key, 0, "MATCH", "*" + "a" * 30 + "b")]
    assert_error(redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1], "EXECABORT", "the pattern needs more")
    assert redis("SSCAN", key, 0, "MATCH", "*b") == [b"0", [b"aab"]]
    assert redis("SSCAN", key, 0, "MATCH", "b" * 500 + "*") == [b"0", []]


@pytest.mark.slow
def test_an_answer_has_a_limit(start_server: Start, connect_redis: Connect, key: str) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--memory-budget", "64MiB"))
    assert redis("SADD", key, b"m" * 500_000) == 1
    assert_error(redis("SRANDMEMBER", key, -100_000), "ERR", "--memory-budget")
    assert redis("SCARD", key) == 1


def test_keys_and_queued_commands_are_not_counted(redis: RespConnection, key: str) -> None:
    names = [f"{key}-{n}" for n in range(25_000)]
    assert redis("WATCH", *names) == "OK"
    assert redis.pipeline([("MULTI",), *(("INCR", name) for name in names), ("EXEC",)])[-1] == [1] * len(names)
    assert redis("DEL", *names * 6) == len(names)


def test_a_set_that_a_transaction_has_just_made_can_be_moved_from(redis: RespConnection, key: str) -> None:
    """Its bytes are in the transaction's own memory, which grows with the second key."""
    moves = [("SADD", key, "a", "b"), ("SMOVE", key, f"{key}-2", "a"), ("SMEMBERS", key)]
    assert redis.pipeline([("MULTI",), *moves, ("EXEC",)])[-1] == [2, 1, [b"b"]]


def test_memory_is_counted_as_bytes_arrive(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    redis.send(encode("PING") + b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$8000000\r\n")
    assert redis.read() == "PONG"
    assert held_bytes(server.address) == 0
    redis.send(b"x" * 2 * MiB)
    until(lambda: 2 * MiB <= held_bytes(server.address) <= 4 * MiB, 10, "the bytes are counted")
    redis.close()
    until(lambda: held_bytes(server.address) == 0, 10, "they are given back")


@pytest.mark.slow
def test_unfinished_commands_cannot_take_all_memory(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB")
    senders, wire = [connect_redis(server) for _ in range(12)], encode("EXISTS", b"x" * 3 * MiB)
    may_finish = threading.Event()

    def ask(sender: RespConnection) -> object:
        sender.send(wire[:-1])
        assert may_finish.wait(60)
        sender.send(wire[-1:])
        return sender.read()

    with ThreadPoolExecutor(len(senders)) as pool:
        answers = pool.map(ask, senders)
        until(lambda: fetch_metrics(server.address).value("armazem_memory_waiting_requests") > 0, 20, "some to wait")
        assert connect_redis(server)("SET", "small", "1") == "OK"
        assert 3 * MiB <= held_bytes(server.address) <= 32 * MiB
        may_finish.set()
        assert list(answers) == [0] * len(senders)


def test_a_command_has_its_time_but_an_idle_connection_stays(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--body-timeout", "300ms", "--idle-timeout", "100ms")
    idle, slow = connect_redis(server), connect_redis(server)
    assert idle("PING") == "PONG"
    slow.send(b"*1\r\n$4\r\nPI")
    assert slow.rest() == b""
    assert idle("PING") == "PONG"


@pytest.mark.slow
def test_what_waits_for_exec_is_counted(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB")
    redis = connect_redis(server)
    assert redis("MULTI") == "OK"
    answers = [redis("SET", "k", b"x" * 100_000) for _ in range(400)]
    assert any(is_error(answer, "OOM") for answer in answers)
    assert_error(redis("EXEC"), "EXECABORT")
    until(lambda: held_bytes(server.address) == 0, 10, "all is given back")


def test_watched_keys_are_counted(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for number in range(100):
        assert redis("WATCH", f"{number:01000}") == "OK"
    assert held_bytes(server.address) >= 100_000
    assert redis("UNWATCH") == "OK"
    assert held_bytes(server.address) == 0


@pytest.mark.slow
def test_unread_answers_are_bounded(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB", "--send-timeout", "500ms")
    other, deaf = connect_redis(server), connect_redis(server)
    assert other("SET", "large", b"x" * MiB) == "OK"
    assert deaf("PING") == "PONG"
    deaf.send(encode("GET", "large") * 1000)

    def is_closed() -> bool:
        assert held_bytes(server.address, "held_answer") <= 64 * MiB
        return fetch_metrics(server.address).value("armazem_resp_connections") == 1

    until(is_closed, 20, "the connection is closed")
    assert fetch_metrics(server.address).total("armazem_resp_commands_total", command="get") < 200
    assert other("STRLEN", "large") == MiB


@pytest.mark.slow
def test_large_answers_wait_for_their_reader(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB")
    redis, value = connect_redis(server), b"x" * MiB
    assert redis("SET", "large", value) == "OK"
    redis.send(encode("GET", "large") * 100)
    counts = [0.0]

    def has_stopped() -> bool:
        counts.append(fetch_metrics(server.address).value("armazem_resp_commands_total", command="get"))
        return counts[-1] == counts[-2] > 0

    until(has_stopped, 20, "the answers have piled up", every=0.2)
    assert sum(redis.read() == value for _ in range(100)) == 100


@pytest.mark.slow
def test_a_client_may_send_a_long_pipeline_before_it_reads(redis: RespConnection, key: str) -> None:
    value = b"x" * 2000
    answers = redis.pipeline([command for _ in range(4000) for command in (("INCR", key), ("ECHO", value))])
    assert answers == [answer for number in range(4000) for answer in (number + 1, value)]
