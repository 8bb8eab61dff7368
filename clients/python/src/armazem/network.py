"""All that differs between Store and AsyncStore: how they wait for a socket, and for time to pass.

The rest of the library is written once, as coroutines. With a BlockingNetwork they never suspend, so Store runs them
without an event loop."""

from __future__ import annotations

from email.message import Message
from typing import NamedTuple, Protocol
from urllib.parse import urlsplit

from .arguments import text_of
from .errors import TooOld

IDLE_SECONDS_MAX = 30.0  # servers close idle connections after 75 s, and some networks drop them silently
PIECE_BYTES_MAX = 65536


class Address:
    def __init__(self, url: str):
        parts = urlsplit(text_of("url", url).strip())
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError("url is not an address like http://127.0.0.1:8000.")  # not shown: it may be the API key
        self.authority = parts.netloc.rpartition("@")[2]
        self.url = f"{parts.scheme}://{self.authority}{parts.path}"  # for messages: no password
        if ":" in parts.netloc and "@" in parts.path + parts.query + parts.fragment:
            self.url = f"{parts.scheme}://***"  # the host may be a part of a password that has a "/", "?" or "#"
        self.is_secure = parts.scheme == "https"
        self.host = parts.hostname
        try:
            self.port = parts.port or (443 if self.is_secure else 80)
        except ValueError:  # its message shows the port, which may be the beginning of a password
            raise ValueError("url has a port that is not a number from 0 to 65535.") from None
        self.path = parts.path.rstrip("/")
        if self.path.endswith("/store"):
            raise ValueError(f"{self.url!r}: leave out /store, which every request adds.")


class Request(NamedTuple):
    method: str
    path: str
    headers: dict[str, str]
    body: bytes | None = None
    is_stream: bool = False  # a success has no end: its body comes from Network.read()


class Answer(NamedTuple):
    status: int
    headers: Message
    body: bytes

    def header(self, name: str) -> str:
        """A header that this answer of Armazém always has."""
        value: str | None = self.headers[name]
        if value is None:
            raise TooOld(f"The server does not answer like Armazém: {name} is missing.")
        return value


class Network(Protocol):
    """Connections to one server. Failures are OSError or HTTPException. A stream needs a network of its own."""

    address: Address

    def apart(self) -> Network:
        """Another one, which shares no connection with this one."""

    async def exchange(self, request: Request, timeout: float) -> Answer: ...

    async def read(self, timeout: float) -> bytes:
        """The next piece of the stream; empty at its end."""

    async def sleep(self, seconds: float) -> None: ...

    def close(self) -> None:
        """Closes the stream and idle connections. The next request opens a new one."""
