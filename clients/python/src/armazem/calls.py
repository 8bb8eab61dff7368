"""The calls that Store and AsyncStore have in common. Store documents them."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from datetime import timedelta
from typing import Any
from urllib.parse import quote

from .arguments import (
    NOT_GIVEN,
    NotGiven,
    authorization_headers,
    condition_headers,
    condition_members,
    expiry_headers,
    flag_of,
    keys_of,
    text_of,
    timeout_of,
    version_in,
)
from .collection import collection_type_of, members_in
from .entries import Entry, Receipt
from .errors import Conflict
from .exact_json import parse_json
from .network import Network, Request
from .operations import (
    Transaction,
    add_operation,
    in_parts,
    operation,
    operations_of,
    put_operation,
)
from .session import STRONG, Session, Versions
from .transport import QUEUED, Transport
from .values import encode, encode_like

# A cluster lets a write wait about 10 s for a failover. This leaves time to repeat it.
TIMEOUT_SECONDS = 30.0


def open_session(network: Network, api_key: str | None, timeout: float | timedelta) -> Session:
    return Session(Transport(network, authorization_headers(api_key), timeout_of(timeout)), Versions())


class Calls:
    def __init__(self, session: Session):
        self._session = session

    async def get(self, key: str) -> Entry | None:
        return await self._session.read(text_of("key", key), {})

    async def put(
        self,
        key: str,
        value: Any,
        *,
        ttl: float | timedelta | None = None,
        keep_ttl: bool = False,
        if_version: str | NotGiven | None = NOT_GIVEN,
        if_absent: bool = False,
    ) -> str:
        return await self._put(text_of("key", key), encode(value), ttl, keep_ttl, (if_version, if_absent), None)

    async def delete(self, key: str, *, if_version: str | NotGiven | None = NOT_GIVEN) -> bool:
        answer = await self._session.write("DELETE", text_of("key", key), condition_headers(if_version), None)
        return answer.status != 404

    async def put_queued(self, key: str, value: Any, *, ttl: float | timedelta | None = None) -> Receipt:
        content_type, body = encode(value)
        return await self._queue("PUT", key, {**expiry_headers(ttl), "Content-Type": content_type}, body)

    async def delete_queued(self, key: str) -> Receipt:
        return await self._queue("DELETE", key, {}, None)

    async def add(
        self,
        key: str,
        amount: int = 1,
        *,
        min: int | None = None,
        max: int | None = None,
        ttl: float | timedelta | None = None,
        if_version: str | NotGiven | None = NOT_GIVEN,
    ) -> int:
        total: int = (await self._session.write_each([add_operation(key, amount, min, max, ttl, if_version)]))[0]
        return total

    async def touch(
        self, key: str, ttl: float | timedelta | None, *, if_version: str | NotGiven | None = NOT_GIVEN
    ) -> str | None:
        asked = operation("touch", key, ttl, **condition_members(if_version))
        version: str | None = (await self._session.write_each([asked]))[0]
        return version

    async def get_many(self, keys: Iterable[str]) -> dict[str, Entry]:
        wanted = {key: operation("get", key) for key in keys_of(keys)}
        found: dict[str, Entry | None] = {}
        for part in in_parts(list(wanted.values())):
            while unread := [one for one in part if one["key"] not in found]:
                found.update(await self._session.read_some(unread))
        return {key: entry for key in wanted if (entry := found[key])}

    async def put_many(self, values: Mapping[str, Any], *, ttl: float | timedelta | None = None) -> dict[str, str]:
        if not isinstance(values, Mapping):
            raise TypeError(f"put_many() takes a dict of keys and values, not {type(values).__name__}.")
        versions: dict[str, str] = {}
        for part in in_parts([put_operation(key, encode(value), ttl, False, {}) for key, value in values.items()]):
            versions.update(zip((one["key"] for one in part), await self._session.write_each(part), strict=True))
        return versions

    async def delete_many(self, keys: Iterable[str]) -> int:
        deleted = 0
        for part in in_parts([operation("delete", key) for key in keys_of(keys)]):
            deleted += sum(await self._session.write_each(part))
        return deleted

    async def transact(self, transaction: Transaction) -> list[Any]:
        return await self._session.transact(operations_of(transaction))

    async def _queue(self, method: str, key: str, headers: dict[str, str], body: bytes | None) -> Receipt:
        key = text_of("key", key)
        answer = await self._session.write(method, key, {**headers, **QUEUED}, body)
        return Receipt(key, answer.header("Armazem-Version"), applied=answer.status != 202)

    async def _update(
        self, key: str, change: Callable[[Any], Awaitable[Any]], ttl: object, keep_ttl: bool | None
    ) -> Any:
        key = text_of("key", key)
        expiry_headers(ttl)  # refuses a wrong one before `change` runs
        deadline = self._session.transport.deadline()
        pause = 0.01
        while True:
            old = await self._session.read(key, STRONG, deadline)
            value = await change(old.value if old else None)
            encoded = encode_like(value, old.content_type, old.value) if old else encode(value)
            keeps = bool(ttl is None and old and old.expires_at) if keep_ttl is None else keep_ttl
            try:
                if old and collection_type_of(value, encoded[0]) and not value:  # as in Redis
                    await self._session.write("DELETE", key, condition_headers(old.version), None, deadline)
                else:
                    await self._put(key, encoded, ttl, keeps, (old and old.version, old is None), deadline)
                return value
            except Conflict:
                wait = random.uniform(0, pause)
                if time.monotonic() + wait >= deadline:
                    raise
            await self._session.transport.network.sleep(wait)
            pause = min(2 * pause, 1.0)

    async def _put(
        self,
        key: str,
        value: tuple[str, bytes],
        ttl: object,
        keep_ttl: bool,
        condition: tuple[object, object],
        deadline: float | None,
    ) -> str:
        if flag_of("keep_ttl", keep_ttl):  # only a batch has it
            asked = put_operation(key, value, ttl, True, condition_members(*condition))
            return str((await self._session.write_each([asked], deadline))[0])
        headers = {**expiry_headers(ttl), **condition_headers(*condition), "Content-Type": value[0]}
        return (await self._session.write("PUT", key, headers, value[1], deadline)).header("Armazem-Version")


class Pages:
    """The entries with a prefix, page by page."""

    def __init__(self, session: Session, prefix: str, *, with_values: bool):
        self.is_done = False
        self._session = session
        form = "values=base64" if with_values else "keys_only"
        self._path = f"/store?{form}&limit=1000&prefix={quote(text_of('prefix', prefix), safe='')}"
        self._after = ""
        self._with_values = with_values

    async def next(self) -> list[dict[str, Any]]:
        answer = await self._session.transport.request(
            Request("GET", self._path + self._after, {"Prefer": "omit-large"})
        )
        page = parse_json(answer.body)
        self.is_done = "next" not in page
        self._after = f"&after={page.get('next')}"
        entries: list[dict[str, Any]] = page["entries"]
        if self._with_values:
            for entry in entries:
                self._session.versions.remember(entry["key"], entry["version"])
        return entries


class MemberPages:
    """The members of one collection, page by page."""

    def __init__(self, session: Session, key: str, reverse: bool, unchanged: bool):
        self.is_done = False
        self._session = session
        self._key = text_of("key", key)
        self._options = "&limit=1000" + ("&reverse" if flag_of("reverse", reverse) else "")
        self._after = ""
        self._unchanged = flag_of("unchanged", unchanged)
        self._version: str | None = None

    async def next(self) -> list[Any]:
        answer = await self._session.get(self._key, f"members_after={self._after}{self._options}", {})
        version = version_in(answer.header("ETag")) if answer else None
        if self._unchanged and self._after and version != self._version:
            raise Conflict(f"The collection {self._key!r} has changed while its members were read.")
        self._version = version
        page = json.loads(answer.body) if answer else {"members": []}
        self.is_done = "next" not in page
        self._after = page.get("next", "")
        return list(members_in(page))
