"""The Network of Store: http.client, with reused connections."""

from __future__ import annotations

import contextlib
import os
import socket
import threading
import time
from collections import deque
from collections.abc import Coroutine
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from typing import Any, TypeVar, cast

from .network import IDLE_SECONDS_MAX, PIECE_BYTES_MAX, Address, Answer, Request

T = TypeVar("T")


def run(call: Coroutine[Any, Any, T]) -> T:
    """The result of a coroutine that waits only in a BlockingNetwork."""
    try:
        call.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    call.close()
    raise TypeError("Store cannot await anything. Use AsyncStore.")


class Interrupted(Exception):
    """Raised by every call of a network after its interrupt()."""


class BlockingNetwork:
    """Several threads may use it for exchanges."""

    def __init__(self, address: Address):
        self.address = address
        self._idle: deque[tuple[HTTPConnection, int, float]] = deque()  # with their process, and since when
        self._stream: tuple[HTTPConnection, HTTPResponse] | None = None
        self._socket: socket.socket | None = None  # of the last request
        self._interrupted = threading.Event()

    def apart(self) -> BlockingNetwork:
        return BlockingNetwork(self.address)

    def interrupt(self) -> None:
        """From any thread: ends the call of the one thread that uses this network, once it has connected."""
        self._interrupted.set()
        if self._socket:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # that of TLS would disturb the reader

    async def exchange(self, request: Request, timeout: float) -> Answer:
        self._raise_if_interrupted()
        connection = self._connection()
        try:
            connection.timeout = timeout
            if connection.sock:
                connection.sock.settimeout(timeout)
            with contextlib.suppress(BrokenPipeError):  # the server refuses a large value before it has read all of it
                connection.request(request.method, self.address.path + request.path, request.body, request.headers)
            self._socket = connection.sock  # the connection forgets it if the answer has `Connection: close`
            self._raise_if_interrupted()
            response = connection.getresponse()
            if request.is_stream and response.status == 200:
                self._stream = connection, response
                return Answer(200, response.headers, b"")
            answer = Answer(response.status, response.headers, response.read())
        except BaseException:
            connection.close()
            self._raise_if_interrupted()
            raise
        self._idle.append((connection, os.getpid(), time.monotonic()))
        return answer

    async def read(self, timeout: float) -> bytes:
        self._raise_if_interrupted()
        if not self._stream or not self._socket or self._stream[1].isclosed():
            return b""
        self._socket.settimeout(timeout)
        return self._stream[1].read1(PIECE_BYTES_MAX)

    async def sleep(self, seconds: float) -> None:
        self._interrupted.wait(seconds)
        self._raise_if_interrupted()

    def close(self) -> None:
        stream, self._stream = self._stream, None
        for part in stream or ():  # after `Connection: close`, the response owns the socket
            part.close()
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    def _raise_if_interrupted(self) -> None:
        if self._interrupted.is_set():
            raise Interrupted

    def _connection(self) -> HTTPConnection:
        with contextlib.suppress(IndexError):
            while True:
                connection, process, since = self._idle.pop()
                # After a fork, two processes would read each other's answers.
                if process == os.getpid() and time.monotonic() < since + IDLE_SECONDS_MAX:
                    return connection
                connection.close()
        kind = HTTPSConnection if self.address.is_secure else HTTPConnection
        return kind(self.address.host, self.address.port)
