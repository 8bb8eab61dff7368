"""Records what a server uses, and how it treats two other clients, while a program runs against it."""

import bisect
import math
import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

from lib.cpu import TICK

SAMPLE_SECONDS = 0.01
GET_SECONDS = 0.02
SET_SECONDS = 0.2
ANSWER_SECONDS_MAX = 300


class Usage(NamedTuple):
    at: float
    cpu_seconds: float
    resident_bytes: int


class Request(NamedTuple):
    due: float
    answered: float
    failed: bool


@dataclass(frozen=True)
class Figures:
    seconds: float
    cpu_seconds: float
    peak_bytes: int
    get_p99_seconds: float | None  # None if no GET fell into the interval
    failed_gets: int
    failed_writes: int


class Observer:
    """Records within its `with` block. Times are those of the system's clock, which other programs share."""

    def __init__(self, pid: int, port: int) -> None:
        self._pid, self._port = pid, port
        self._stopped = threading.Event()
        self._threads = ThreadPoolExecutor(3)

    def __enter__(self) -> Self:
        self._usage = self._threads.submit(self._sample)
        self._gets = self._threads.submit(self._repeat, b"GET observer\r\n", GET_SECONDS)
        self._sets = self._threads.submit(self._repeat, b"SET observer 1\r\n", SET_SECONDS)
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._threads.shutdown()

    def figures(self, began: float, seconds: float) -> Figures:
        """Call it after the block. It raises OSError if a client has lost its connection."""
        ended, usage = began + seconds, self._usage.result()
        first, last = (bisect.bisect(usage, moment, key=lambda sample: sample.at) for moment in (began, ended))
        usage = usage[max(first - 1, 0) : last + 1]
        gets, sets = (
            [request for request in requests.result() if began <= request.due < ended]
            for requests in (self._gets, self._sets)
        )
        waits = sorted(get.answered - get.due for get in gets)
        return Figures(
            seconds=seconds,
            cpu_seconds=usage[-1].cpu_seconds - usage[0].cpu_seconds,
            peak_bytes=max(sample.resident_bytes for sample in usage),
            get_p99_seconds=waits[math.ceil(0.99 * len(waits)) - 1] if waits else None,
            failed_gets=sum(request.failed for request in gets),
            failed_writes=sum(request.failed for request in sets),
        )

    def _read_usage(self) -> Usage:
        fields = Path(f"/proc/{self._pid}/stat").read_text().rpartition(")")[2].split()
        ticks, pages = int(fields[11]) + int(fields[12]), int(fields[21])  # These are utime, stime and rss in proc(5).
        return Usage(time.time(), ticks / TICK, pages * os.sysconf("SC_PAGE_SIZE"))

    def _sample(self) -> list[Usage]:
        samples = [self._read_usage()]
        while not self._stopped.wait(SAMPLE_SECONDS):
            samples.append(self._read_usage())
        return [*samples, self._read_usage()]

    def _repeat(self, command: bytes, interval: float) -> list[Request]:
        """Requests are due at a fixed rate, so a stall counts for every request that it has held back."""
        requests = []
        connection = socket.create_connection(("127.0.0.1", self._port), ANSWER_SECONDS_MAX)
        with connection, connection.makefile("rb") as answers:
            due = time.time()
            while due < time.time() or not self._stopped.wait(due - time.time()):
                connection.sendall(command)
                if not (answer := answers.readline()):
                    raise ConnectionError("the server has closed the connection of another client")
                if answer == b"$1\r\n":
                    answers.readline()
                requests.append(Request(due, time.time(), answer.startswith(b"-")))
                due += interval
        return requests
