"""With default settings, requests that wait for memory take turns, and stalled clients do not hold them up."""

import os
import selectors
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from support.contained_server import contained_server
from support.http_raw import RawConnection, request_bytes
from support.metrics import fetch_metrics
from support.resp import NULL_ARRAY, encode
from support.resp_checks import Connect, assert_error, is_error
from support.server import Server
from support.wait import SCALE, until

CLIENTS = 400
# Paused clients that took turns to stall for 5 s each would need 30 s.
ONE_STALL_SECONDS = 9 * SCALE


def waiting(server: Server) -> float:
    return fetch_metrics(server.address).value("armazem_memory_waiting_requests")


@pytest.mark.slow
def test_paused_clients_hold_others_up_only_once(connect_redis: Connect) -> None:
    written, large = os.urandom(300_000), os.urandom(2_000_000)
    with contained_server(256) as server, ThreadPoolExecutor(2) as pool:
        writer, reader, idle, subscriber, worker = (connect_redis(server) for _ in range(5))
        assert idle("MSET", "value", os.urandom(1_000_000), "large", large) == "OK"
        assert subscriber("SUBSCRIBE", *range(200))[2] == 1
        worker.send(encode("BRPOP", *range(200), 0))
        for paused in [connect_redis(server) for _ in range(CLIENTS)]:
            paused.send(encode("GET", "value"))
        assert idle("PING") == "PONG"  # The loop has now seen the GETs.
        until(lambda: waiting(server) > 0, 30, "the paused clients to wait")
        begun = time.monotonic()
        answers = [pool.submit(writer, "SET", "written", written), pool.submit(reader, "GET", "large")]
        assert [answer.result() for answer in answers] == ["OK", large]
        waited = time.monotonic() - begun
        print(f"The others waited {waited:.2f} s.")
        assert waited < ONE_STALL_SECONDS
        assert idle.pipeline([("PUBLISH", 0, "message"), ("LPUSH", 0, "job")]) == [1, 1]
        assert worker.read() == [b"0", b"job"]


@pytest.mark.slow
def test_paused_clients_of_http_are_closed_when_another_must_retry(connect_redis: Connect) -> None:
    get = request_bytes("GET", "/store/value?raw")

    def status() -> int:
        with RawConnection(server.address) as http:
            return http.exchange(get).status

    with contained_server(256) as server, ExitStack() as stack:
        assert connect_redis(server)("SET", "value", os.urandom(4_000_000)) == "OK"
        for _ in range(50):
            stack.enter_context(RawConnection(server.address)).send(get)
        until(lambda: status() == 503, 10, "the memory to run short")
        until(lambda: status() == 200, 15, "room, long before --send-timeout", every=0.5)


@pytest.mark.slow
def test_equal_writers_take_turns() -> None:
    request = memoryview(encode("SET", "key", os.urandom(300_000)))
    with contained_server(256) as server, ExitStack() as stack, selectors.DefaultSelector() as selector:
        links = [stack.enter_context(socket.create_connection(server.redis_address)) for _ in range(CLIENTS)]
        unsent, writes = dict.fromkeys(links, request), dict.fromkeys(links, 0)
        for link in links:
            link.setblocking(False)
            selector.register(link, selectors.EVENT_WRITE)
        while sum(writes.values()) < 10 * CLIENTS:
            ready = selector.select(60 * SCALE)
            assert ready, "no writer has advanced"
            for link in (key.fileobj for key, _ in ready):
                if unsent[link]:
                    unsent[link] = unsent[link][link.send(unsent[link]) :]
                else:
                    assert link.recv(100) == b"+OK\r\n"
                    writes[link] += 1
                    unsent[link] = request
                selector.modify(link, selectors.EVENT_WRITE if unsent[link] else selectors.EVENT_READ)
        fewest, mean = min(writes.values()), sum(writes.values()) / CLIENTS
        print(f"The writers had {fewest} to {max(writes.values())} writes, and {mean:.1f} on average.")
        assert fewest >= mean / 2


@pytest.mark.slow
@pytest.mark.parametrize("mebibytes", [128, 256])
def test_a_blocking_command_is_charged_before_it_runs(connect_redis: Connect, mebibytes: int) -> None:
    with contained_server(mebibytes) as server:
        redis = connect_redis(server)
        for batch in range(mebibytes // 3):
            keys = [f"key:{batch}:{number}" for number in range(500)]
            assert redis.pipeline([("SET", key, os.urandom(2_000)) for key in keys]) == ["OK"] * 500
            assert len(redis("MGET", *keys)) == 500
        assert redis("RPUSH", 0, "job") == 1
        assert_error(redis("BLPOP", *range(300_000), 0.1), "OOM", "at least", "--memory-budget")
        assert redis("BLPOP", *range(25_000), 0.1) == [b"0", b"job"]
        for count in (25_000, 60_000, 130_000, 200_000):
            for command in [
                ("BLPOP", *range(count), 0.1),
                ("BZMPOP", 0.1, count, *range(count), "MIN"),
                ("XREAD", "BLOCK", 100, "STREAMS", *range(count), *["$"] * count),
            ]:
                answer = redis(*command)
                assert answer == NULL_ARRAY or (is_error(answer) and "--memory-budget" in answer.text), answer
