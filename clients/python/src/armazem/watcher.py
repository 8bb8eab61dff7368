"""The changes of a watch, across any number of connections."""

from __future__ import annotations

import contextlib
import math
import random
import time
from collections import deque
from http.client import HTTPException
from typing import Any
from urllib.parse import quote

from .arguments import flag_of, text_of
from .entries import Change, time_of
from .errors import ArmazemError, Refused
from .exact_json import parse_json
from .network import Request
from .session import STRONG, Session
from .transport import URN
from .values import embedded

SILENCE_SECONDS_MAX = 60.0  # a server sends something to a watch every 15 s (--watch-heartbeat)


class Watcher:
    """`session` has a network of its own. `by` is "prefix" or "key"."""

    def __init__(self, session: Session, by: str, text: str, keys_only: bool):
        self._session = session
        self._network = session.transport.network
        self._reads = session.apart()  # for the values that events lack
        self.networks = (self._network, self._reads.transport.network)
        self._keys_only = flag_of("keys_only", keys_only)
        self._path = f"/watch?{by}={quote(text_of(by, text), safe='')}" + ("&keys_only" if keys_only else "")
        self._last_id = ""
        self._unfinished: bytes | None = None  # the beginning of an event; None: not connected
        self._events: deque[tuple[str, dict[str, Any]]] = deque()  # their types and their data
        self._read_ahead: dict[str, str] = {}  # the versions that a read has returned before their events came

    async def next(self, until: float = math.inf) -> Change | None:
        """None if there is no change until that time."""
        while True:
            while self._events:
                change = await self._change(*self._events[0])
                self._events.popleft()
                if change:
                    return change
            if time.monotonic() >= until:
                return None
            if not await self._receive(until):
                self.close()
                # All clients of a stopped server would come back at once.
                await self._network.sleep(max(0, min(random.uniform(0, 1), until - time.monotonic())))

    def close(self) -> None:
        self._unfinished = None
        for network in self.networks:
            network.close()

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
            await transport.request(Request("GET", self._path, headers, is_stream=True), deadline)
        except ArmazemError as error:
            if error.retry_after is None or until == math.inf:
                raise
            return False
        return True

    def _take(self, event: dict[str, str]) -> None:
        # Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
        if not self._last_id:
            self._events.append(("reset", {}))
        self._last_id = event.get("id", self._last_id)
        if "event" in event:
            self._events.append((event["event"], parse_json(event.get("data", "{}"))))

    async def _change(self, kind: str, entry: dict[str, Any]) -> Change | None:
        """None if the caller gets a later state of the key instead."""
        if kind == "reset":
            self._read_ahead.clear()
            return Change(kind)
        key, version = entry["key"], entry["version"]
        self._session.versions.remember(key, version)
        if version < self._read_ahead.get(key, ""):
            return None
        if self._read_ahead.pop(key, "") == version and kind == "put":
            return None
        change = Change(kind, key, version, embedded(entry), time_of(entry.get("expires_at")))
        lacks_value = kind == "put" and not self._keys_only and not entry.keys() & {"value", "value_base64"}
        return await self._with_value(change) if lacks_value else change

    async def _with_value(self, change: Change) -> Change | None:
        """The key may have changed again. If it is gone, its `delete` or `expire` follows."""
        try:
            entry = await self._reads.read(change.key, STRONG, math.inf)
        except Refused as error:
            if error.type != URN + "collection-too-large":
                raise
            return change
        if entry is None:
            return None
        if entry.version > change.version:
            self._read_ahead[change.key] = entry.version
        return Change("put", change.key, entry.version, entry.value, entry.expires_at)


def refuse_without_expiries(expiries: object) -> None:
    if not flag_of("expiries", expiries):
        raise ValueError("Every watch has expiries. Leave the argument out, and skip changes of the type 'expire'.")
