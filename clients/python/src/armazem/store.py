"""The store as an object: one method for each thing that clients do."""
from __future__ import annotations

import contextlib
import json
import math
import random
import threading
import time
import uuid
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from http.client import HTTPException
from typing import Any, Callable, Optional
from urllib.parse import quote

from .arguments import NOT_GIVEN, NotGiven, condition_headers, expiry_headers, text_of, version_in
from .errors import Conflict, Refused
from .transport import URN, Answer, Transport
from .values import decode, embedded, encode, encode_like

# Enough for the keys that a program works with at the same time; a few MiB.
VERSIONS_MAX = 10_000


@dataclass(frozen=True)
class Entry:
    value: Any
    version: str
    content_type: str
    expires_at: Optional[datetime]


@dataclass(frozen=True)
class Change:
    """`type` is `put`, `delete` or `reset`. After a `reset`, read the keys: the watch has begun, or has lost changes.

    `value` is None if it has more than 4 KiB. Read it with `get()`."""

    type: str
    key: str = ""
    version: str = ""
    value: Any = None


class Store:
    """A client of one server or of a cluster. It never reads a value that is older than one that it has written or read
    before. Several threads may use it.

    `timeout` is how many seconds an operation may take, including its repetitions.
    """

    def __init__(self, url: str = "http://127.0.0.1:8000", api_key: Optional[str] = None,
                 timeout: float | timedelta = 10.0):
        self._transport = Transport(url, api_key, timeout)
        self._versions: dict[str, str] = {}  # the newest known version of each key, last used last
        self._mutex = threading.Lock()

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes idle connections. The store stays usable."""
        self._transport.close()

    def get(self, key: str) -> Optional[Entry]:
        """Returns None if the key does not exist."""
        return self._read(text_of("key", key), {})

    def put(self, key: str, value: Any, *, ttl: float | timedelta | None = None,
            if_version: str | NotGiven | None = NOT_GIVEN, if_absent: bool = False) -> str:
        """Stores `bytes` as they are, a `str` as text, and anything else as JSON. Returns the new version.

        The key expires after `ttl` seconds; without it, the key stays for ever. Raises Conflict if `if_version` or
        `if_absent` does not hold."""
        headers = {**expiry_headers(ttl), **condition_headers(if_version, if_absent)}
        return self._put(text_of("key", key), *encode(value), headers, self._transport.deadline())

    def delete(self, key: str, *, if_version: str | NotGiven | None = NOT_GIVEN) -> bool:
        """Returns whether the key existed; also True if a cluster could only queue the delete."""
        headers = condition_headers(if_version)
        return self._write("DELETE", text_of("key", key), headers, None, self._transport.deadline()).status != 404

    def keys(self, prefix: str = "") -> Iterator[str]:
        """All keys that begin with `prefix`, in byte order."""
        path = f"/store?keys_only&limit=1000&prefix={quote(text_of('prefix', prefix), safe='')}"
        after = ""
        while True:
            answer = self._transport.request("GET", path + after, {})
            answer.header("Armazem-Source")
            page = json.loads(answer.body)
            yield from (entry["key"] for entry in page["entries"])
            if "next" not in page:
                return
            after = "&after=" + page["next"]

    def update(self, key: str, change: Callable[[Any], Any], *, ttl: float | timedelta | None = None) -> Any:
        """Replaces a value by what `change` returns for it (None if the key does not exist), and returns the new value.

        If another client writes the key meanwhile, calls `change` again with the newer value, so no change is lost.
        The Content-Type stays if text remains text, JSON remains JSON, or bytes remain bytes."""
        key, expiry = text_of("key", key), expiry_headers(ttl)
        deadline = self._transport.deadline()
        pause = 0.01
        while True:
            old = self._read(key, {"Cache-Control": "no-cache"}, deadline)
            value = change(old.value if old else None)
            content_type, body = encode_like(value, old.content_type, old.value) if old else encode(value)
            condition = condition_headers(old.version if old else None, old is None)
            try:
                self._put(key, content_type, body, {**expiry, **condition}, deadline)
                return value
            except Conflict:
                wait = random.uniform(0, pause)
                if time.monotonic() + wait >= deadline:
                    raise
            time.sleep(wait)
            pause = min(2 * pause, 1.0)

    def watch(self, prefix: str = "") -> Iterator[Change]:
        """The changes of all keys that begin with `prefix`, without end. Begins with a `reset`. Continues after a broken
        connection without losing a change, however long the server is unavailable."""
        path = f"/watch?prefix={quote(text_of('prefix', prefix), safe='')}"
        last_id = ""
        while True:
            headers, deadline = ({"Last-Event-ID": last_id}, math.inf) if last_id else ({}, None)
            answer = self._transport.request("GET", path, headers, deadline=deadline, is_stream=True)
            with contextlib.closing(answer), contextlib.suppress(OSError, HTTPException):
                answer.header("Content-Type", "text/event-stream")
                for event in _events(answer.response):
                    # Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
                    is_new = not last_id
                    last_id = event.get("id", last_id)
                    if is_new:
                        yield Change("reset")
                    if "event" in event:
                        yield self._change(event["event"], json.loads(event.get("data", "{}")))
            time.sleep(random.uniform(0, 1))  # all clients of a stopped server would come back at once

    def _change(self, kind: str, entry: dict[str, Any]) -> Change:
        if kind == "reset":
            return Change(kind)
        self._remember(entry["key"], entry["version"])
        return Change(kind, entry["key"], entry["version"], embedded(entry) if kind == "put" else None)

    def _read(self, key: str, headers: dict[str, str], deadline: Optional[float] = None) -> Optional[Entry]:
        answer = self._request("GET", key, headers, None, deadline)
        if answer.status == 404:
            return None
        version = version_in(answer.header("ETag"))
        self._remember(key, version)
        content_type, expires = answer.header("Content-Type"), answer.headers["Armazem-Expires"]
        expires_at = datetime.fromisoformat(expires.replace("Z", "+00:00")) if expires else None
        return Entry(decode(content_type, answer.body), version, content_type, expires_at)

    def _put(self, key: str, content_type: str, body: bytes, headers: dict[str, str], deadline: float) -> str:
        headers = {**headers, "Content-Type": content_type}
        return self._write("PUT", key, headers, body, deadline).header("Armazem-Version")

    def _write(self, method: str, key: str, headers: dict[str, str], body: Optional[bytes], deadline: float) -> Answer:
        """Returns when the write is applied, or at least durable in a queue (202)."""
        answer = self._request(method, key, {**headers, "Idempotency-Key": uuid.uuid4().hex}, body, deadline)
        self._remember(key, answer.header("Armazem-Version"))
        return answer

    def _request(self, method: str, key: str, headers: dict[str, str], body: Optional[bytes],
                 deadline: Optional[float]) -> Answer:
        """Tells the server the newest version that this client knows: reads are not older, and writes are newer."""
        path = f"/store/{quote(key, safe='')}" + ("?raw" if method == "GET" else "")
        version = self._versions.get(key)
        if version:
            try:
                seen = {**headers, "Armazem-Min-Version": version}
                return self._transport.request(method, path, seen, body, deadline=deadline)
            except Refused as error:
                if error.type == URN + "not-yet-visible":  # and may never be, if the store was restored from a backup
                    with self._mutex:
                        self._versions.pop(key, None)
                if error.type != URN + "version-too-far-ahead":  # a clock was set back
                    raise
            headers = {**headers, "Cache-Control": "no-cache"}
        return self._transport.request(method, path, headers, body, deadline=deadline)

    def _remember(self, key: str, version: str) -> None:
        with self._mutex:
            # Another thread may have seen a newer one. Versions of one key are ordered as text.
            self._versions[key] = max(version, self._versions.pop(key, ""))
            if len(self._versions) > VERSIONS_MAX:
                del self._versions[next(iter(self._versions))]


def _events(lines: Iterable[bytes]) -> Iterator[dict[str, str]]:
    """Server-sent events by field. Without `event`, one only moves `id`. An incomplete one at the end is dropped."""
    event: dict[str, str] = {}
    for line in lines:
        if line != b"\n":
            name, _, value = line.decode().rstrip("\n").partition(": ")
            event[name] = value
        else:
            yield event
            event = {}
