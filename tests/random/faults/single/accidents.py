"""The faults of one server. Each returns when it is over. Their pauses are their length, and wait for nothing."""

import contextlib
import socket
import struct
import time
from functools import partial
from random import Random

from faults.single.loads import VALUES, large_value, together
from faults.single.machine import MiB
from faults.single.traffic import Traffic
from support import slow_disk
from support.resp import encode

STALL_SECONDS_MAX = 8


def _fill_disk(traffic: Traffic, free: int, seconds: float) -> None:
    end = time.monotonic() + seconds
    try:
        traffic.machine.leave_free(free)
        while time.monotonic() < end:
            time.sleep(0.5)
            traffic.machine.leave_free(124 * MiB)  # What the server frees does not end the shortage.
    finally:
        traffic.machine.make_room()


def full_disk(traffic: Traffic, random: Random) -> None:
    _fill_disk(traffic, random.randint(100, 124) * MiB, random.uniform(6, 20))


def no_byte_left(traffic: Traffic, random: Random) -> None:
    with traffic.machine.alive:  # A server refuses to start on such a disk.
        _fill_disk(traffic, 0, random.uniform(1, 6))


def slow_syncs(traffic: Traffic, random: Random) -> None:
    with contextlib.ExitStack() as stack:
        with traffic.machine.alive:
            stack.enter_context(slow_disk.slow_syncs(traffic.machine.server, random.choice([2, 10, 50])))
        time.sleep(random.uniform(2, 6))


def kill_9(traffic: Traffic, _random: Random) -> None:
    traffic.machine.kill_and_restart()


def _stall(traffic: Traffic, sent: bytes, seconds: float, resets: bool) -> None:
    end = time.monotonic() + seconds
    # The server may end such a client.
    with contextlib.suppress(OSError), traffic.redis(VALUES) as line:
        line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
        line.settimeout(seconds)
        line.sendall(sent)
        time.sleep(max(0, end - time.monotonic()))


def vanishing_clients(traffic: Traffic, random: Random) -> None:
    """They stall in a request, before they read, or in a transaction, and then close."""
    upload = encode("SET", "stalled", large_value(traffic, random))
    beginnings = [upload[:-100], encode("GET", "large") * 20, encode("MULTI") + upload, encode("BLPOP", "empty", 0)]
    clients = [
        partial(_stall, traffic, sent, random.uniform(0.1, STALL_SECONDS_MAX), random.random() < 0.5)
        for sent in random.choices(beginnings, k=random.randint(4, 24))
    ]
    together(*clients)


def stalling_uploads(traffic: Traffic, random: Random) -> None:
    """They go on after their pause, and must then succeed."""
    upload = encode("SET", "stalled", large_value(traffic, random))
    half, end = len(upload) * 9 // 10, time.monotonic() + random.uniform(1, STALL_SECONDS_MAX / 2)

    def send() -> None:
        with traffic.redis(VALUES) as line:
            traffic.send(line, upload[:half])
            time.sleep(max(0, end - time.monotonic()))
            traffic.exchange(line, upload[half:])

    together(*[send] * random.randint(12, 20))
