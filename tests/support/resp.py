"""A Redis client that hides nothing: it never connects again, never repeats, and keeps the type of each answer."""

import socket
from dataclasses import dataclass

from support.wait import SCALE

# The largest commands compute for seconds, and a slow and busy machine takes twenty times as long.
ANSWER_SECONDS = 120 * SCALE
# This is below the server's default timeouts, which tests of closing shorten.
CLOSE_SECONDS = 20 * SCALE


class Status(str):
    """A simple string, as `OK`. A bulk string is `bytes`."""

    __slots__ = ()


@dataclass(frozen=True)
class Error:
    text: str


@dataclass(frozen=True)
class Typed:
    """An answer that only RESP3 has, or a null, with the byte that begins it. A map is a list of pairs."""

    kind: str
    value: object


NULL = Typed("$", None)
NULL_ARRAY = Typed("*", None)
NULL_3 = Typed("_", None)


def encode(*arguments):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in arguments]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


class RespConnection:
    """Called with a command's words it returns the answer. It raises `ConnectionError` if the server has closed."""

    def __init__(self, address, wrap=None):
        plain = socket.create_connection(address, ANSWER_SECONDS)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = wrap(plain) if wrap else plain
        self._input = self.socket.makefile("rb")

    def __call__(self, *arguments):
        self.send(encode(*arguments))
        return self.read()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send(self, data):
        self.socket.sendall(data)

    def pipeline(self, commands):
        self.send(b"".join(encode(*command) for command in commands))
        return [self.read() for _ in commands]

    def read(self):
        line = self._input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError(f"closed after {line!r}")
        kind, text = chr(line[0]), line[1:-2].decode("latin-1")
        if kind in "$*" and text == "-1":
            return Typed(kind, None)
        if kind in "$=!":
            return self._read_bytes(kind, int(text))
        if kind in "*~>%":
            return self._read_items(kind, int(text))
        simple = {"+": Status, "-": Error, ":": int}.get(kind)
        return simple(text) if simple else Typed(kind, text or None)

    def _read_bytes(self, kind, length):
        data = self._input.read(length + 2)
        if len(data) < length + 2:
            raise ConnectionError("closed within a bulk string")
        assert data.endswith(b"\r\n"), data[-20:]
        return data[:-2] if kind == "$" else Typed(kind, data[:-2])

    def _read_items(self, kind, count):
        items = [(self.read(), self.read()) if kind == "%" else self.read() for _ in range(count)]
        return items if kind == "*" else Typed(kind, items)

    def rest(self):
        """All that the server sends until it closes."""
        self.socket.settimeout(CLOSE_SECONDS)
        return self._input.read()

    def close(self):
        self._input.close()
        self.socket.close()
