"""While memory is short, nothing waits in a circle, and what cannot wait goes on. The settings are the defaults."""

import contextlib
import os
import select
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.client import Client
from support.contained_server import contained_server
from support.http_raw import RawConnection, request_bytes
from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import Connect, MiB, held_bytes, is_error
from support.server import Server
from support.wait import until

CHARGES = ("http_inflight_body_bytes", "http_held_answer_bytes", "memory_command_bytes", "memory_waiting_requests")


def waiting(server: Server) -> float:
    return fetch_metrics(server.address).value("armazem_memory_waiting_requests")


def assert_all_returns(server: Server) -> None:
    def charges() -> float:
        metrics = fetch_metrics(server.address)
        return sum(metrics.value(f"armazem_{name}") for name in CHARGES)

    until(lambda: charges() == 0, 20, "all memory to return")


@contextlib.contextmanager
def uploads_under_way(server: Server, count: int, size: int) -> Iterator[None]:
    """Each SET is half sent during the block, but does not stall. It must succeed after the block."""
    request, may_finish = encode("SET", "upload", os.urandom(size)), threading.Event()

    def upload(_: int) -> object:
        with RespConnection(server.redis_address) as redis:
            sent = size // 2
            redis.send(request[:sent])
            while not may_finish.wait(0.5):
                redis.send(request[sent : sent + 1])
                sent += 1
            redis.send(request[sent:])
            return redis.read()

    with ThreadPoolExecutor(count) as pool:
        answers = pool.map(upload, range(count))
        try:
            until(lambda: held_bytes(server.address) >= 127 * MiB, 30, "the uploads to fill their client's quota")
            yield
        finally:
            may_finish.set()
        assert list(answers) == ["OK"] * count


@pytest.mark.slow
@pytest.mark.parametrize("mebibytes", [256, 1024])
def test_pipelines_that_are_sent_before_any_answer_is_read(connect_redis: Connect, mebibytes: int) -> None:
    key, value, count = "k" * 80, os.urandom(600), 150_000  # The requests exceed the buffers of the sockets.

    def read(redis: RespConnection) -> int:
        redis.send(encode("GET", key) * count)
        return sum(redis.read() == value for _ in range(count))

    with contained_server(mebibytes) as server, ThreadPoolExecutor(4) as pool:
        assert connect_redis(server)("SET", key, value) == "OK"
        assert list(pool.map(read, [connect_redis(server) for _ in range(4)])) == [count] * 4
        assert_all_returns(server)


@pytest.mark.slow
def test_such_pipelines_keep_their_order(connect_redis: Connect) -> None:
    def echo(redis: RespConnection) -> bool:
        texts = [b"%010000d" % number for number in range(3_500)]
        return redis.pipeline([("ECHO", text) for text in texts]) == texts

    with contained_server(256) as server, ThreadPoolExecutor(4) as pool:
        assert all(pool.map(echo, [connect_redis(server) for _ in range(4)]))
        assert_all_returns(server)


@pytest.mark.parametrize("count", [1_000, 30_000])
def test_subscriptions_do_not_wait_for_uploads(connect_redis: Connect, count: int) -> None:
    with contained_server(1024) as server:
        with uploads_under_way(server, 16, 10_000_000), connect_redis(server) as subscriber:
            subscriber.send(encode("SUBSCRIBE", *(f"channel:{number:030}" for number in range(count))))
            assert [subscriber.read()[2] for _ in range(count)] == list(range(1, count + 1))
        assert_all_returns(server)


@pytest.mark.slow
def test_pops_of_the_largest_jobs_need_only_the_overdraft(connect_redis: Connect) -> None:
    """The uploads last until all pops are done, which can take longer than the default timeout."""
    job = b"j" * 16 * MiB
    with contained_server(1024, "--body-timeout", "10m") as server, ThreadPoolExecutor(10) as pool:
        workers = [connect_redis(server) for _ in range(10)]
        assert [redis("LPUSH", "jobs", job) for redis in workers] == list(range(1, 11))
        assert_all_returns(server)
        with uploads_under_way(server, 16, 10_000_000):
            answers = pool.map(lambda redis: redis("BRPOP", "jobs", 0), workers)
            assert [answer for answer in answers if answer != [b"jobs", job]] == []


def test_messages_small_http_answers_and_other_clients_pass_uploads(connect_redis: Connect) -> None:
    value = b"v" * 200_000
    with contained_server(1024) as server, contextlib.closing(Client(server.address)) as http:
        subscriber, redis = connect_redis(server), connect_redis(server)
        assert subscriber("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        with uploads_under_way(server, 140, 1_000_000):
            until(lambda: waiting(server) > 0, 30, "uploads to wait")
            assert redis("EVAL", "return redis.call('publish', 'news', ('v'):rep(ARGV[1]))", 0, len(value)) == 1
            assert subscriber.read() == [b"message", b"news", value]
            with RawConnection(server.address, source="127.0.0.2") as other:
                assert other.exchange(request_bytes("PUT", "/store/small", body=value)).status == 201
            assert http.get("small").status == 200


@pytest.mark.slow
def test_a_pause_of_the_server_is_no_silence_of_its_clients(connect_redis: Connect) -> None:
    with contained_server(1024) as server:
        redis = connect_redis(server)
        with uploads_under_way(server, 140, 1_000_000):
            until(lambda: waiting(server) > 0, 30, "uploads to wait")
            with server.paused():
                redis.send(encode("PING"))
                assert not select.select([redis.socket], [], [], 6)[0]
            assert redis.read() == "PONG"


def test_a_wait_ends_when_its_client_has_gone(connect_redis: Connect) -> None:
    value = b"v" * 2 * MiB
    with contained_server(256, "--memory-budget", "102MiB") as server:  # One connection can fill that.
        holder = connect_redis(server)
        assert holder.pipeline([("SET", "large", value), ("MULTI",)]) == ["OK", "OK"]
        while held_bytes(server.address) < 75 * MiB:
            assert holder.pipeline([("SET", "held", b"h" * 7_000)] * 64) == ["QUEUED"] * 64
        with contextlib.ExitStack() as stack:
            for address, request in [
                (server.redis_address, encode("GET", "large")),
                *[(server.redis_address, encode("SET", "set", value)[:40_000])] * 20,
                *[(server.address, request_bytes("PUT", "/store/put", body=value)[:40_000])] * 40,
            ]:
                stack.enter_context(socket.create_connection(address)).sendall(request)
            until(lambda: waiting(server) > 21, 30, "requests of both protocols to wait")
            with connect_redis(server) as hasty:
                hasty.send(encode("GET", "large"))
        until(lambda: holder("PING") == "QUEUED" and waiting(server) == 0, 20, "the waits to end")
        assert holder("DISCARD") == "OK"
        assert_all_returns(server)


def test_a_subscription_waits_for_memory_that_uploads_have(connect_redis: Connect) -> None:
    patterns = range(400)
    with contained_server(1024) as server:
        with uploads_under_way(server, 16, 10_000_000):
            for _ in range(20):
                subscriber = connect_redis(server)
                subscriber.send(encode("PSUBSCRIBE", *patterns))
                if not select.select([subscriber.socket], [], [], 2)[0]:
                    break
                assert subscriber.read() == [b"psubscribe", b"0", 1]
            else:
                pytest.fail("the memory never ran short")
        assert [subscriber.read()[2] for _ in patterns][-1] == len(patterns)


def test_a_subscription_does_not_wait_for_memory_that_other_subscriptions_have(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        for _ in range(200):
            subscriber = connect_redis(server)
            subscriber.socket.settimeout(20)  # A wait would take 60 s.
            if is_error(subscriber("SUBSCRIBE", *range(1_000)), "OOM"):
                return
        pytest.fail("the memory never ran short")
