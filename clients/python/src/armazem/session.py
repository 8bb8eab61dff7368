"""The requests of a store. A read is never older than what this client has seen of its key."""

from __future__ import annotations

import json
import threading
import uuid
from typing import Any
from urllib.parse import quote

from .arguments import version_in
from .entries import Entry, time_of
from .errors import OutOfRange, Refused, TooOld
from .exact_json import parse_json
from .network import Answer, Request
from .operations import Operation, outcome_of
from .transport import URN, Transport, error_of, not_applied
from .values import decode

# Enough for the keys that a program works with at the same time; a few MiB.
VERSIONS_MAX = 10_000
STRONG = {"Cache-Control": "no-cache"}


def path_of(key: str) -> str:
    if key == "":  # The server would take the path for /store.
        raise Refused("The key is empty.", {"type": URN + "key-invalid", "status": 400})
    return f"/store/{quote(key, safe='')}"


class Versions:
    """The newest known version of each key. Several threads may use it.

    A watch or a list can show a write before that is acknowledged, while a cluster's cache still has the old value."""

    def __init__(self) -> None:
        self._known: dict[str, str] = {}  # last used last
        self._mutex = threading.Lock()

    def of(self, key: str) -> str:
        return self._known.get(key, "")

    def remember(self, key: str, version: str) -> None:
        with self._mutex:
            # Another thread may have seen a newer one. Versions of one key are ordered as text.
            self._known[key] = max(self._known.pop(key, ""), version)
            if len(self._known) > VERSIONS_MAX:
                del self._known[next(iter(self._known))]

    def forget(self, key: str) -> None:
        with self._mutex:
            self._known.pop(key, None)


class Session:
    def __init__(self, transport: Transport, versions: Versions):
        self.transport = transport
        self.versions = versions

    def apart(self, timeout: float | None = None) -> Session:
        """The same with connections of its own."""
        transport = self.transport.apart(timeout or self.transport.timeout)
        return Session(transport, self.versions)

    async def read(self, key: str, headers: dict[str, str], deadline: float | None = None) -> Entry | None:
        answer = await self.get(key, "raw", headers, deadline)
        if answer is None:
            return None
        version, content_type = version_in(answer.header("ETag")), answer.header("Content-Type")
        value = decode(content_type, answer.body)
        return Entry(value, version, content_type, time_of(answer.headers["Armazem-Expires"]))

    async def get(self, key: str, query: str, headers: dict[str, str], deadline: float | None = None) -> Answer | None:
        """Returns None if the key does not exist."""
        answer = await self._after(key, Request("GET", f"{path_of(key)}?{query}", headers), deadline)
        if answer.status == 404:
            return None
        self.versions.remember(key, version_in(answer.header("ETag")))
        return answer

    async def write(
        self, method: str, key: str, headers: dict[str, str], body: bytes | None, deadline: float | None = None
    ) -> Answer:
        """Returns when the write is applied, unless `headers` allow it to be queued."""
        headers = {**headers, "Idempotency-Key": uuid.uuid4().hex}
        answer = await self.transport.request(Request(method, path_of(key), headers, body), deadline)
        self.versions.remember(key, answer.header("Armazem-Version"))
        return answer

    async def write_each(self, operations: list[Operation], deadline: float | None = None) -> list[Any]:
        """One operation, or several that depend on nothing stored. They are not atomic."""
        results: list[dict[str, Any]] = []

        def check(answer: Answer) -> None:
            results[:] = _results_in(answer, len(operations))
            for result in results:
                _raise_failure(result, answer)

        await self.transport.request(_batch({"operations": operations}), deadline, check)
        return list(map(self._outcome, operations, results))

    async def read_some(self, operations: list[Operation]) -> dict[str, Entry | None]:
        """As many as fit into one answer, and at least one."""
        results: list[dict[str, Any]] = []

        def check(answer: Answer) -> None:
            results[:] = _results_in(answer, len(operations))
            if all(map(_has_failed, results)):
                _raise_failure(results[0], answer)

        await self.transport.request(_batch({"operations": operations}), check=check)
        pairs = zip(operations, results, strict=True)
        return {one["key"]: self._outcome(one, result) for one, result in pairs if not _has_failed(result)}

    async def transact(self, operations: list[Operation], deadline: float | None = None) -> list[Any]:
        answer = await self.transport.request(_batch({"atomic": True, "operations": operations}), deadline)
        results = _results_in(answer, len(operations))
        for result in results:
            _raise_failure(result, answer)
        return list(map(self._outcome, operations, results))

    def _outcome(self, asked: Operation, result: dict[str, Any]) -> Any:
        if "version" in result:
            self.versions.remember(asked["key"], result["version"])
        return outcome_of(asked, result)

    async def _after(self, key: str, request: Request, deadline: float | None) -> Answer:
        """Tells the server the newest known version of the key."""
        if version := self.versions.of(key):
            try:
                seen = {**request.headers, "Armazem-Min-Version": version}
                return await self.transport.request(request._replace(headers=seen), deadline)
            except Refused as error:
                if error.type == URN + "not-yet-visible":  # and may never be, if the store was restored from a backup
                    self.versions.forget(key)
                if error.type != URN + "version-too-far-ahead":  # a clock was set back
                    raise
            request = request._replace(headers={**request.headers, **STRONG})
        return await self.transport.request(request, deadline)


def _batch(body: dict[str, Any]) -> Request:
    headers = {**STRONG, "Content-Type": "application/json", "Idempotency-Key": uuid.uuid4().hex}
    return Request("POST", "/batch", headers, json.dumps(body, ensure_ascii=False, separators=(",", ":")).encode())


def _results_in(answer: Answer, count: int) -> list[dict[str, Any]]:
    try:
        results = parse_json(answer.body)["results"]
    except (ValueError, LookupError, TypeError):
        results = None
    if not isinstance(results, list) or len(results) != count:
        raise TooOld("The server does not answer like Armazém: the results of the batch are missing.")
    return results


def _has_failed(result: dict[str, Any]) -> bool:
    return "problem" in result and result["status"] != 404


def _raise_failure(result: dict[str, Any], answer: Answer) -> None:
    if result["status"] == 202:
        raise not_applied()
    if not _has_failed(result):
        return
    error = error_of(result["status"], result["problem"], answer.headers)
    if isinstance(error, OutOfRange):
        error.value, error.expires_at = result.get("value"), time_of(result.get("expires_at"))
    raise error
