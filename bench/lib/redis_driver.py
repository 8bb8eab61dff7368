"""A closed loop of Redis clients, for loads that redis-benchmark cannot make: commands in turns, and rising numbers."""

import select
import socket
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Self

from lib.processes import Failed
from lib.redis_loads import CONNECTIONS, Sample, encode

ANSWER_SECONDS_MAX = 60
NUMBER = "#" * 12  # In a command's words, it stands for a number of as many digits.


@dataclass(frozen=True)
class Step:
    wire: Callable[[], bytes]  # of the next command
    answer_lines: int


def step(*words: str, numbers: Callable[[], tuple[int, ...]] = tuple, answer_lines: int = 1) -> Step:
    """`numbers` gives one for each NUMBER in the words."""
    template = encode(words).replace(NUMBER.encode(), b"%012d")
    return Step(lambda: template % numbers(), answer_lines)


@dataclass
class Client:
    connection: socket.socket
    turn: int = 0
    missing_lines: int = 0
    sent_at: float = 0

    def send(self, steps: Sequence[Step], pipeline: int) -> None:
        chosen = steps[self.turn % len(steps)]
        self.turn += 1
        self.missing_lines = chosen.answer_lines * pipeline
        self.sent_at = time.monotonic()
        self.connection.sendall(b"".join([chosen.wire() for _ in range(pipeline)]))

    def receive(self) -> bool:
        """Returns whether all answers have arrived."""
        data = self.connection.recv(1 << 16)
        if data[:1] in (b"", b"-") or b"\n-" in data or b"-1\r" in data:
            raise Failed(f"a command failed or found nothing: {data[:300]!r}")
        self.missing_lines -= data.count(b"\n")
        return self.missing_lines == 0


class Driver:
    """Its connections are spread over the ports."""

    def __init__(self, *ports: int) -> None:
        self.poll = select.epoll()
        self.clients: dict[int, Client] = {}
        for number in range(CONNECTIONS):
            connection = socket.create_connection(("127.0.0.1", ports[number % len(ports)]))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.poll.register(connection, select.EPOLLIN)
            self.clients[connection.fileno()] = Client(connection)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.poll.close()
        for client in self.clients.values():
            client.connection.close()

    def run(self, steps: Sequence[Step], pipeline: int = 1, seconds: float = 3600, commands: int = 2**62) -> Sample:
        """Each client takes the steps in turns, with `pipeline` commands of each, until either limit is reached."""
        begun = time.monotonic()
        for client in self.clients.values():
            client.send(steps, pipeline)
        sent = len(self.clients)
        waits: list[float] = []
        while len(waits) < sent:
            if not (ready := self.poll.poll(ANSWER_SECONDS_MAX)):
                raise Failed(f"no answer within {ANSWER_SECONDS_MAX} s")
            for client in (self.clients[descriptor] for descriptor, _ in ready):
                if not client.receive():
                    continue
                now = time.monotonic()
                waits.append(now - client.sent_at)
                if client.turn % len(steps) or (now - begun < seconds and sent * pipeline < commands):
                    client.send(steps, pipeline)
                    sent += 1
        rate = sent * pipeline / (time.monotonic() - begun)
        p99_us = 1e6 * sorted(waits)[len(waits) * 99 // 100]
        return {"per_second": rate, "p99_us": p99_us, "requests": sent * pipeline, "invalid": None}
