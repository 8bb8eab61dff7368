"""Loads of clients that wait: for an element of a list, or for messages."""

import random
import resource
import select
import selectors
import socket
import statistics
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from lib.processes import Failed
from lib.redis_loads import VALUE, Sample, encode

ANSWER_SECONDS = 60
BLOCKED_SECONDS = 0.002  # By then the server has begun to wait.
POLL_SECONDS = 2  # as Sidekiq's BRPOP


@contextmanager
def connections(port: int, count: int) -> Iterator[list[socket.socket]]:
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with ExitStack() as stack:
        made = [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), ANSWER_SECONDS)) for _ in range(count)
        ]
        for connection in made:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        yield made


def expect(connection: socket.socket, wanted: bytes) -> None:
    got = b""
    while len(got) < len(wanted):
        part = connection.recv(len(wanted) - len(got))
        got += part
        if not part or not wanted.startswith(got):
            raise Failed(f"expected {wanted[:100]!r}, but the server sends {got[:200]!r}")


def wake_ups(pusher_port: int, waiter_port: int, seconds: float) -> Sample:
    """Measures from sending RPUSH to the answer of another client's BLPOP."""
    waits: list[float] = []
    end = time.monotonic() + seconds
    with connections(pusher_port, 1) as (pusher,), connections(waiter_port, 1) as (waiter,):
        while time.monotonic() < end or len(waits) < 2:
            waiter.sendall(encode(("BLPOP", "wake", "0")))
            time.sleep(BLOCKED_SECONDS)
            begun = time.perf_counter()
            pusher.sendall(encode(("RPUSH", "wake", VALUE)))
            expect(waiter, encode(("wake", VALUE)))
            waits.append(1e6 * (time.perf_counter() - begun))
            expect(pusher, b":1\r\n")
    return {
        "per_second": len(waits) / seconds,
        "p50_us": statistics.median(waits),
        "p99_us": statistics.quantiles(waits, n=100, method="inclusive")[-1],
        "requests": len(waits),
        "invalid": None,
    }


def random_arrivals(port: int, rate: int, seconds: float, seed: int) -> float:
    """Returns the mean latency of SETs that arrive independently of their answers, in seconds."""
    draw, waits = random.Random(seed), []
    busy: dict[socket.socket, float] = {}
    with connections(port, 64) as idle:
        due = time.perf_counter()
        end = due + seconds
        while due < end or busy:
            while idle and due < min(end, time.perf_counter()):
                idle[-1].sendall(encode(("SET", f"key:{len(idle)}", VALUE)))
                busy[idle.pop()] = due
                due += draw.expovariate(rate)
            pause = max(0, due - time.perf_counter()) if idle and due < end else ANSWER_SECONDS
            answered = select.select(list(busy), [], [], pause)[0]
            if not answered and pause == ANSWER_SECONDS:
                raise Failed("the server does not answer")
            for connection in answered:
                expect(connection, b"+OK\r\n")
                waits.append(time.perf_counter() - busy.pop(connection))
                idle.append(connection)
    return statistics.mean(waits)


def poll_idly(workers: list[socket.socket], seconds: float) -> None:
    """Each worker sends BRPOP again when its last one times out. Their starts are spread over one timeout."""
    poll = encode(("BRPOP", "idle", str(POLL_SECONDS)))
    with selectors.DefaultSelector() as selector:
        for worker in workers:
            worker.sendall(poll)
            selector.register(worker, selectors.EVENT_READ, worker)
            time.sleep(POLL_SECONDS / len(workers))
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            for ready, _ in selector.select(left):
                ready.data.recv(1)  # Kvrocks answers with a null string, and the others with a null array.
                expect(ready.data, b"-1\r\n")
                ready.data.sendall(poll)


def fan_out(port: int, subscribers: int, pipeline: int, seconds: float) -> Sample:
    """The publisher sends its next pipeline when every subscriber has the last one."""
    publish, messages = encode(("PUBLISH", "news", VALUE)) * pipeline, encode(("message", "news", VALUE)) * pipeline
    with connections(port, subscribers + 1) as (publisher, *readers):
        for reader in readers:
            reader.sendall(encode(("SUBSCRIBE", "news")))
            expect(reader, b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
        sent, begun = 0, time.monotonic()
        while (took := time.monotonic() - begun) < seconds:
            publisher.sendall(publish)
            expect(publisher, b":%d\r\n" % subscribers * pipeline)
            for reader in readers:
                expect(reader, messages)
            sent += pipeline
    return {"per_second": sent / took, "p99_us": 0, "requests": sent, "invalid": None}
