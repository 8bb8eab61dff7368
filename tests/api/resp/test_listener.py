"""What the Redis port shares with HTTP: TLS, proxies, connections, metrics, the slow log and the way it stops."""

import contextlib
import threading
from pathlib import Path

import pytest

from support.certificate import Certificate
from support.client import Client
from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, is_error
from support.wait import until

PROXY_LINE = b"PROXY TCP4 192.0.2.7 192.0.2.1 4000 6379\r\n"


def test_with_a_certificate_it_speaks_only_tls(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    certificate = Certificate(tmp_path).make()
    server = start_server(*REDIS_PORT, *certificate.options)
    context = certificate.context()
    secure = connect_redis(server, lambda plain: context.wrap_socket(plain, server_hostname="localhost"))
    assert secure.pipeline([("SET", "k", b"x" * MiB), ("GET", "k")]) == ["OK", b"x" * MiB]
    plain = connect_redis(server)
    assert_error(plain("DEL", "k"), "ERR this port speaks TLS", "rediss://")
    assert secure("EXISTS", "k") == 1


def test_a_trusted_proxy_names_its_client_once(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--trusted-proxies", "127.0.0.0/8"))
    redis.send(PROXY_LINE)
    assert b" addr=192.0.2.7:4000 " in redis("CLIENT", "INFO")
    redis.send(PROXY_LINE.replace(b".7", b".8"))
    assert_error(redis.read(), "ERR unknown command 'PROXY'")
    assert b" addr=192.0.2.7:" in redis("CLIENT", "INFO")


def test_nobody_else_can_choose_an_address(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--trusted-proxies", "127.0.0.2"))
    redis.send(PROXY_LINE)
    assert_error(redis.read(), "ERR unknown command 'PROXY'")
    assert b" addr=127.0.0.1:" in redis("CLIENT", "INFO")


def test_both_protocols_share_the_connections(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--connections-per-address", "2")
    with contextlib.closing(Client(server.address)) as http:
        assert http.get("k").status == 404
        assert connect_redis(server)("PING") == "PONG"
        assert_error(connect_redis(server)("PING"), "ERR max number of clients reached")


def test_the_limit_of_an_address_holds_behind_a_proxy(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--trusted-proxies", "127.0.0.1", "--connections-per-address", "2")

    def coming_from(address: str) -> RespConnection:
        redis = connect_redis(server)
        redis.send(f"PROXY TCP{6 if ':' in address else 4} {address} {address} 4000 6379\r\n".encode())
        return redis

    first, second = coming_from("2001:db8::1"), coming_from("2001:db8::2")
    assert [first("PING"), second("PING")] == ["PONG", "PONG"]
    assert_error(coming_from("2001:db8::3")("SET", "k", "v"), "ERR max number of clients reached")
    assert coming_from("192.0.2.7")("EXISTS", "k") == 0
    assert fetch_metrics(server.address).value("armazem_resp_refused_total") == 1
    # A proxy in front of the proxy has many clients, and so has one that names none.
    assert {redis("PING") for _ in range(3) for redis in (coming_from("127.0.0.1"), connect_redis(server))} == {"PONG"}
    first.close()
    until(lambda: coming_from("2001:db8::3")("PING") == "PONG", 10, "the place of a closed connection", every=0.2)


def test_metrics_count_each_command_once(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis, broken = connect_redis(server), connect_redis(server)
    redis.pipeline([("SET", "k", "1"), ("MULTI",), ("SET", "k", "2"), ("EXEC",), ("GET", "k"), ("FLY",)])
    broken.send(b"*x\r\n")
    broken.rest()
    broken.close()
    until(lambda: fetch_metrics(server.address).value("armazem_resp_connections") == 1, 10, "one is closed")
    metrics = fetch_metrics(server.address)
    counted = [metrics.value("armazem_resp_commands_total", command=name) for name in ("set", "get", "exec")]
    assert counted == [2, 1, 1]
    assert metrics.value("armazem_resp_command_duration_seconds_count", command="set") == 2
    assert metrics.total("armazem_resp_commands_total", command="fly") == 0
    assert metrics.value("armazem_resp_malformed_total") == 1


@pytest.mark.slow
def test_a_slow_command_is_listed_with_its_folder(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--slow-log", "1ms", "--script-time", "20ms")
    assert_error(connect_redis(server)("EVAL", "while true do end", 1, "orders/private"), "ERR")
    with contextlib.closing(Client(server.address)) as http:

        def slow_commands() -> list[dict[str, object]]:
            return [one for one in http.request("GET", "/slow").json()["slow"] if one["route"] == "redis"]

        (slow,) = until(slow_commands, 20, "a slow command")
    assert (slow["method"], slow["prefix"]) == ("eval", "orders/")
    until(lambda: "slow request" in server.log(), 10, "a line of the log")
    assert "orders" not in server.log()


def count_until_closed(redis: RespConnection, name: str, acknowledged: dict[str, int]) -> None:
    with contextlib.suppress(ConnectionError):
        while True:
            redis.send(encode("INCR", name) * 8)
            for _ in range(8):
                answer = redis.read()
                if not is_error(answer, "TRYAGAIN"):
                    acknowledged[name] = answer


def test_a_stop_answers_every_write_that_it_has_begun(start_server: Start, connect_redis: Connect) -> None:
    """Clients send an unanswered INCR again, so one that was applied would count twice."""
    server = start_server(*REDIS_PORT)
    idle = connect_redis(server)
    acknowledged = {f"counter-{number}": 0 for number in range(8)}
    writers = [
        threading.Thread(target=count_until_closed, args=(connect_redis(server), name, acknowledged))
        for name in acknowledged
    ]
    for writer in writers:
        writer.start()
    until(lambda: min(acknowledged.values()) > 50, 20, "all are writing")
    server.stop()
    for writer in writers:
        writer.join()
    assert idle.rest() == b""
    assert connect_redis(server.restart())("MGET", *acknowledged) == [b"%d" % count for count in acknowledged.values()]
