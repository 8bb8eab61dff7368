"""The changes of a watch, across any number of connections."""

from __future__ import annotations

import contextlib
import json
import math
import random
import time
from collections import deque
from http.client import HTTPException
from typing import Any
from urllib.parse import quote

from .arguments import flag_of, text_of
from .entries import Change, time_of
from .errors import ArmazemError
from .network import Request
from .session import Session
from .values import embedded

SILENCE_SECONDS_MAX = 60.0  # a server sends something to a watch every 15 s (--watch-heartbeat)


class Watcher:
    """`session` has a network of its own. `by` is "prefix" or "key"."""

    def __init__(self, session: Session, by: str, text: str, expiries: bool):
        self._session = session
        self._network = session.transport.network
        self._expiries = flag_of("expiries", expiries)
        self._path = f"/watch?{by}={quote(text_of(by, text), safe='')}" + ("&expiries" if expiries else "")
        self._last_id = ""
        self._unfinished: bytes | None = None  # the beginning of an event; None: not connected
        self._changes: deque[Change] = deque()

    async def next(self, until: float = math.inf) -> Change | None:
        """None if there is no change until that time."""
        while not self._changes:
            if time.monotonic() >= until:
                return None
            if not await self._receive(until):
                self.close()
                # All clients of a stopped server would come back at once.
                await self._network.sleep(max(0, min(random.uniform(0, 1), until - time.monotonic())))
        return self._changes.popleft()

    def close(self) -> None:
        self._unfinished = None
        self._network.close()

    async def _receive(self, until: float) -> bool:
        """Returns whether the connection is good."""
        if self._unfinished is None and not await self._connect(until):
            return False
        piece = b""
        with contextlib.suppress(OSError, HTTPException):
            piece = await self._network.read(max(0.001, min(SILENCE_SECONDS_MAX, until - time.monotonic())))
        *events, self._unfinished = ((self._unfinished or b"") + piece).split(b"\n\n")
        for event in events:
            self._take(dict(line.partition(": ")[::2] for line in event.decode().split("\n")))
        return bool(piece)

    async def _connect(self, until: float) -> bool:
        transport = self._session.transport
        headers = {"Last-Event-ID": self._last_id} if self._last_id else {}
        deadline = until if self._last_id else min(until, transport.deadline())
        try:
            answer = await transport.request(Request("GET", self._path, headers, is_stream=True), deadline)
        except ArmazemError as error:
            if error.retry_after is None or until == math.inf:
                raise
            return False
        answer.header("Content-Type", "text/event-stream")
        return True

    def _take(self, event: dict[str, str]) -> None:
        # Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
        if not self._last_id:
            self._changes.append(Change("reset"))
        self._last_id = event.get("id", self._last_id)
        if "event" in event:
            self._changes.append(self._change(event["event"], json.loads(event.get("data", "{}"))))

    def _change(self, kind: str, entry: dict[str, Any]) -> Change:
        if kind == "reset":
            return Change(kind)
        self._session.versions.remember(entry["key"], entry["version"])
        expires_at = time_of(entry.get("expires_at")) if self._expiries else None
        value = embedded(entry, self._session.collections_as_bytes) if kind == "put" else None
        return Change(kind, entry["key"], entry["version"], value, expires_at)
