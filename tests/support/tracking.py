"""A client with CLIENT TRACKING, for tests that look at its invalidations."""

import uuid
from collections.abc import Sequence
from typing import Any

from support.pubsub import items
from support.resp import RespConnection, Typed, encode

CHANNEL = "__redis__:invalidate"
EVERYTHING = None


def names_in(message: Any) -> list[bytes | None]:
    """Takes a push of RESP3, or a message of RESP2."""
    *head, names = items(message)
    assert head in ([b"invalidate"], [b"message", CHANNEL.encode()]), message
    return names if isinstance(names, list) else [EVERYTHING]


class Tracking:
    """It speaks RESP3, and keeps the invalidations that come between the answers in `heard`."""

    def __init__(self, connection: RespConnection, *options: object) -> None:
        self.connection = connection
        self.heard: list[bytes | None] = []
        self._opts_in = "OPTIN" in options
        self("HELLO", 3)
        assert self("CLIENT", "TRACKING", "ON", *options) == "OK"

    def __call__(self, *arguments: object) -> Any:
        return self.pipeline([arguments])[0]

    def pipeline(self, commands: Sequence[Sequence[object]]) -> list[Any]:
        self.connection.send(b"".join(encode(*command) for command in commands))
        answers: list[Any] = []
        while len(answers) < len(commands):
            answer = self.connection.read()
            if isinstance(answer, Typed) and answer.kind == ">":
                self.heard += names_in(answer)
            else:
                answers.append(answer)
        return answers

    def until(self, *wanted: bytes | None) -> list[bytes | None]:
        """Waits for one of these, and returns all that it has heard since the last call."""
        while not any(name in self.heard for name in wanted):
            self.heard += names_in(self.connection.read())
        heard, self.heard = self.heard, []
        return heard

    def so_far(self, writer: RespConnection, prefix: str = "") -> list[bytes | None]:
        """Returns the invalidations of all writes that have been answered."""
        mark = f"{prefix}mark-{uuid.uuid4().hex}".encode()
        if self._opts_in:
            self("CLIENT", "CACHING", "YES")
        self("GET", mark)
        assert writer("SET", mark, 1) == "OK"
        return [name for name in self.until(mark) if name != mark]
