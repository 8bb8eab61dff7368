"""A large request or answer may take long while it advances. Ruby needs over 30 s to parse a million jobs."""

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.resp import encode
from support.resp_checks import REDIS_PORT, MiB, held_bytes
from support.wait import until

VALUE = b"v" * 48 * MiB
PIECE = 64 * 1024
PUT = b"PUT /store/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % len(VALUE)
CHUNKED = b"PUT /store/chunked HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
GET = b"GET /store/large?raw HTTP/1.1\r\nHost: localhost\r\n\r\n"


def timeouts(time: str) -> tuple[str, ...]:
    return "--body-timeout", time, "--send-timeout", time


def offsets_within(size: int, seconds: float) -> Iterator[int]:
    begun = time.monotonic()
    for offset in range(0, size, PIECE):
        time.sleep(max(0, begun + seconds * offset / size - time.monotonic()))
        yield offset


def uploads(address: tuple[str, int], request: bytes, seconds: float) -> bool:
    with socket.create_connection(address, 60) as link:
        try:
            for offset in offsets_within(len(request), seconds):
                link.sendall(request[offset : offset + PIECE])
            return link.recv(100).startswith((b"+OK", b"HTTP/1.1 20"))
        except ConnectionError:
            return False


def downloads(address: tuple[str, int], request: bytes, seconds: float) -> bool:
    with socket.create_connection(address, 60) as link, link.makefile("rb") as answer:
        link.sendall(request)
        try:
            answer.peek(1)  # The pace begins with the answer, or a slow pop would leave little time to wait.
            return sum(len(answer.read(PIECE)) for _ in offsets_within(len(VALUE), seconds)) == len(VALUE)
        except ConnectionError:
            return False


@pytest.mark.slow
@pytest.mark.parametrize(("flags", "seconds"), [((), 42), (timeouts("4s"), 10)], ids=["by-default", "with-flags"])
def test_each_mib_of_a_slow_transfer_has_its_time(start_server, connect_redis, flags, seconds):
    server = start_server(*REDIS_PORT, "--value-max", "64MiB", *flags)
    redis = connect_redis(server)
    assert (redis("SET", "large", VALUE), redis("RPUSH", "jobs", VALUE)) == ("OK", 1)
    transfers = {
        "SET": (uploads, server.redis_address, encode("SET", "set", VALUE)),
        "GET": (downloads, server.redis_address, encode("GET", "large")),
        "BRPOP": (downloads, server.redis_address, encode("BRPOP", "jobs", 0)),
        "HTTP PUT": (uploads, server.address, PUT + VALUE),
        "in chunks": (uploads, server.address, CHUNKED + b"100000\r\n%s\r\n" % VALUE[:MiB] * 20 + b"0\r\n\r\n"),
        "HTTP GET": (downloads, server.address, GET),
    }
    with ThreadPoolExecutor(len(transfers)) as pool:
        running = {name: pool.submit(*transfer, seconds) for name, transfer in transfers.items()}
        padding = (b"0" * 8_000 + b"1\r\nv\r\n") * 1_000
        assert not uploads(server.address, CHUNKED + padding + b"0\r\n\r\n", seconds), "framing earns no time"
    assert {name: done.result() for name, done in running.items()} == dict.fromkeys(transfers, True)
    assert redis("LLEN", "jobs") == 0


@pytest.mark.slow
def test_slow_readers_get_no_further_time_while_others_are_refused(start_server, connect_redis, make_client):
    server = start_server(*REDIS_PORT, "--value-max", "48MiB", "--memory-budget", "32MiB")
    assert connect_redis(server)("SET", "large", VALUE) == "OK"
    other = make_client(server)
    with ThreadPoolExecutor(4) as pool:
        readers = []
        while other.request("GET", "/store/large?raw").status == 200:
            until(lambda: held_bytes(server.address, "held_answer") < (len(readers) + 1) * len(VALUE), 30, "its end")
            readers.append(pool.submit(downloads, server.address, GET, 50))
            until(lambda: held_bytes(server.address, "held_answer") >= len(readers) * len(VALUE), 30, "a reader")
        until(lambda: other.request("GET", "/store/large?raw").status == 200, 120, "room", every=1)
    assert not readers[0].result()
