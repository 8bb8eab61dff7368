"""The Network of AsyncStore: HTTP/1.1 on the streams of asyncio, with reused connections."""

from __future__ import annotations

import asyncio
import contextlib
import io
import re
import ssl
import time
from collections.abc import Coroutine
from email.message import Message
from http.client import BadStatusLine, HTTPException, InvalidURL, parse_headers
from typing import Any, TypeVar

from .network import IDLE_SECONDS_MAX, PIECE_BYTES_MAX, Address, Answer, Request

T = TypeVar("T")

# Further requests wait for their turn, so that thousands of tasks do not use up the descriptors of the process.
CONNECTIONS_MAX = 64


class AsyncNetwork:
    """For one event loop at a time."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None = None):
        self.address = address
        self._tls = (tls or ssl.create_default_context()) if address.is_secure else None
        self._idle: list[tuple[_Connection, float]] = []  # and since when
        self._stream: _Connection | None = None
        self._turns: tuple[asyncio.AbstractEventLoop, asyncio.Semaphore] | None = None

    def apart(self) -> AsyncNetwork:
        return AsyncNetwork(self.address, self._tls)

    async def exchange(self, request: Request, timeout: float) -> Answer:
        message = _message_of(self.address, request)
        return await _within(timeout, self._exchange(message, request.is_stream))

    async def read(self, timeout: float) -> bytes:
        return await _within(timeout, self._stream.read_piece()) if self._stream else b""

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def close(self) -> None:
        if self._stream:
            self._stream.close()
            self._stream = None
        while self._idle:
            self._idle.pop()[0].close()

    async def _exchange(self, message: bytes, is_stream: bool) -> Answer:
        async with self._turn():
            connection = await self._connection()
            try:
                status, headers = await connection.ask(message)
                if is_stream and status == 200:
                    self._stream = connection
                    return Answer(200, headers, b"")
                pieces = []
                while piece := await connection.read_piece():
                    pieces.append(piece)
            except BaseException:
                connection.close()
                raise
            if connection.is_reusable():
                self._idle.append((connection, time.monotonic()))
            else:
                connection.close()
            return Answer(status, headers, b"".join(pieces))

    def _turn(self) -> asyncio.Semaphore:
        loop = asyncio.get_running_loop()
        if not self._turns or self._turns[0] is not loop:  # each asyncio.run() has a new one
            self.close()
            self._turns = loop, asyncio.Semaphore(CONNECTIONS_MAX)
        return self._turns[1]

    async def _connection(self) -> _Connection:
        while self._idle:
            connection, since = self._idle.pop()
            if connection.is_reusable() and time.monotonic() < since + IDLE_SECONDS_MAX:
                return connection
            connection.close()
        return _Connection(*await asyncio.open_connection(self.address.host, self.address.port, ssl=self._tls))


class _Connection:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        self._reader, self._writer = reader, writer
        self._stays_open = True
        self._more_chunks = False
        self._left: int | None = 0  # bytes of the body or of its chunk; None: until the connection ends

    async def ask(self, message: bytes) -> tuple[int, Message]:
        # Without drain(): the server refuses a large value before it has read all of it.
        self._writer.write(message)
        status = 100
        while status < 200:
            line, _, fields = (await self._reader.readuntil(b"\r\n\r\n")).partition(b"\r\n")
            found = re.match(rb"HTTP/1\.([01]) (\d{3})", line)
            if not found:
                raise BadStatusLine(repr(line[:100]))
            status, is_old = int(found[2]), found[1] == b"0"
        headers = parse_headers(io.BytesIO(fields))
        self._stays_open = not is_old and "close" not in headers.get("Connection", "").lower()
        has_body = status not in (204, 304)
        self._more_chunks = has_body and "chunked" in headers.get("Transfer-Encoding", "").lower()
        if self._more_chunks or not has_body:
            self._left = 0
        else:
            self._left = _size_in(headers["Content-Length"], 10) if "Content-Length" in headers else None
        return status, headers

    async def read_piece(self) -> bytes:
        """Of the body; empty at its end."""
        if self._left is None:
            return await self._reader.read(PIECE_BYTES_MAX)
        if self._left == 0 and self._more_chunks:
            line = await self._line() or await self._line()  # the chunk before ends with a line break
            self._left = _size_in(line.partition(";")[0], 16)
            self._more_chunks = self._left > 0
            while not self._more_chunks and await self._line():
                pass  # trailers
        if self._left == 0:
            return b""
        piece = await self._reader.read(min(self._left, PIECE_BYTES_MAX))
        if not piece:
            raise EOFError
        self._left -= len(piece)
        return piece

    def is_reusable(self) -> bool:
        is_open = self._stays_open and not self._reader.at_eof() and not self._writer.is_closing()
        return is_open and self._writer.transport.get_write_buffer_size() == 0

    def close(self) -> None:
        with contextlib.suppress(RuntimeError):  # its loop is closed
            self._writer.transport.abort()

    async def _line(self) -> str:
        return (await self._reader.readuntil(b"\n")).decode("latin-1").strip()


def _size_in(text: str, base: int) -> int:
    with contextlib.suppress(ValueError):
        if (size := int(text, base)) >= 0:
            return size
    raise HTTPException("the answer has a wrong length")


def _message_of(address: Address, request: Request) -> bytes:
    target = address.path + request.path
    if re.search(r"[^!-~]", target):
        raise InvalidURL("the path of the address must be percent-encoded")
    host = address.authority if address.authority.isascii() else address.authority.encode("idna").decode()
    headers = {"Host": host, "Accept-Encoding": "identity", **request.headers}
    if request.body is not None:
        headers["Content-Length"] = str(len(request.body))
    lines = [f"{request.method} {target} HTTP/1.1"]
    for name, value in headers.items():
        if re.search(r"[\r\n\0]", value):
            raise ValueError(f"The value for {name} has a line break.")
        lines.append(f"{name}: {value}")
    return "\r\n".join([*lines, "", ""]).encode("latin-1") + (request.body or b"")


async def _within(seconds: float, work: Coroutine[Any, Any, T]) -> T:
    """Raises only what a Network may raise. Not wait_for(), which can swallow a cancellation before Python 3.12."""
    task = asyncio.ensure_future(work)
    task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())  # or asyncio would log it
    try:
        await asyncio.wait([task], timeout=seconds)
        if not task.done():
            raise TimeoutError("timed out")
        return task.result()
    except EOFError as end:
        raise ConnectionError("the connection was closed") from end
    except asyncio.LimitOverrunError as overrun:
        raise HTTPException("a line of the answer is too long") from overrun
    finally:
        task.cancel()
