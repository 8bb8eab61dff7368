"""The connections of the large clients. They do not parse answers, so that they cost less than the server."""

import contextlib
import re
import socket
import time
from collections.abc import Iterator

from faults.single.machine import AUTHORIZATION, Machine, MiB
from support.http_raw import request_bytes
from support.resp import encode

END = b"end-of-the-answers"
FULL_DISK = re.compile(rb"no room on the data disk|No space left")
PIECE_BYTES = MiB // 4


class Traffic:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.moved_at = time.monotonic()  # A large client has last sent or received something then.

    @contextlib.contextmanager
    def redis(self, database: int) -> Iterator[socket.socket]:
        with self.machine.redis(database) as redis:
            redis.socket.settimeout(None)
            yield redis.socket

    def send(self, line: socket.socket, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[line.send(rest[:PIECE_BYTES]) :]
            self.moved_at = time.monotonic()

    def receive(self, line: socket.socket) -> bytes:
        piece = line.recv(PIECE_BYTES)
        if not piece:
            raise ConnectionError("the server has closed the connection")
        self.moved_at = time.monotonic()
        return piece

    def exchange(self, line: socket.socket, commands: bytes, may_not_fit: bool = False) -> None:
        """It sends everything before it reads, as redis-py does. Only a full disk is a reason for an error."""
        # A PING would share the refusal of the writes before it.
        self.send(line, commands + encode("CLIENT", "SETNAME", END) + encode("CLIENT", "GETNAME"))
        self._read_to_end(line, may_not_fit)

    def read_messages(self, line: socket.socket) -> None:
        self.send(line, encode("PING", END))
        self._read_to_end(line, may_not_fit=False)

    def _read_to_end(self, line: socket.socket, may_not_fit: bool) -> None:
        seen = b"\r\n"
        while END not in seen:
            seen = seen[-500:] + self.receive(line)
            for error in set(re.findall(rb"\r\n-([A-Z]{3,} [^\r]*)(?=\r)", seen)) if b"-" in seen else ():
                names_limit = may_not_fit and b"--memory-budget" in error
                assert names_limit or FULL_DISK.search(error), f"refused: {error.decode()}"

    def call(self, database: int, commands: bytes, may_not_fit: bool = False) -> None:
        with self.redis(database) as line:
            self.exchange(line, commands, may_not_fit)

    def put(self, key: str, value: bytes) -> None:
        with socket.create_connection(self.machine.http_address) as line:
            self.send(line, request_bytes("PUT", f"/store/{key}", AUTHORIZATION, value))
            answer = self.receive(line)
        assert answer.startswith(b"HTTP/1.1 20") or FULL_DISK.search(answer), f"refused: {answer[:500]!r}"
