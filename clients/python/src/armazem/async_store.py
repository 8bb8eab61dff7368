"""The store for asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import AsyncGenerator, Callable
from datetime import timedelta
from typing import Any

from .async_lock import AsyncLock
from .async_network import AsyncNetwork
from .calls import TIMEOUT_SECONDS, Calls, MemberPages, Pages, open_session
from .entries import Change, Entry, entry_of
from .lease import Lease
from .network import Address
from .watcher import Watcher, refuse_without_expiries


class AsyncStore(Calls):
    """Has the methods, guarantees and errors of Store, as coroutines and asynchronous iterators. Any number of tasks of
    one event loop may use it. A write that is cancelled may or may not have happened."""

    def __init__(
        self,
        url: str = "http://127.0.0.1:8000",
        api_key: str | None = None,
        timeout: float | timedelta = TIMEOUT_SECONDS,
    ):
        super().__init__(open_session(AsyncNetwork(Address(url)), api_key, timeout))
        self._watch_ends: set[asyncio.Future[None]] = set()

    async def __aenter__(self) -> AsyncStore:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends the watches and closes idle connections. The store stays usable."""
        for end in self._watch_ends:
            end.cancel()
        network = self._session.transport.network
        network.close()
        await network.sleep(0)  # the loop closes their sockets in its next turn

    async def keys(self, prefix: str = "") -> AsyncGenerator[str, None]:
        pages = Pages(self._session, prefix, with_values=False)
        while not pages.is_done:
            for entry in await pages.next():
                yield entry["key"]

    async def items(self, prefix: str = "") -> AsyncGenerator[tuple[str, Entry], None]:
        pages = Pages(self._session, prefix, with_values=True)
        while not pages.is_done:
            for entry in await pages.next():
                yield entry["key"], entry_of(entry)

    async def members(self, key: str, *, reverse: bool = False, unchanged: bool = False) -> AsyncGenerator[Any, None]:
        pages = MemberPages(self._session, key, reverse, unchanged)
        while not pages.is_done:
            for member in await pages.next():
                yield member

    async def update(
        self,
        key: str,
        change: Callable[[Any], Any],
        *,
        ttl: float | timedelta | None = None,
        keep_ttl: bool | None = None,
    ) -> Any:
        """`change` may be a coroutine function."""

        async def changed(old: Any) -> Any:
            value = change(old)
            return await value if inspect.isawaitable(value) else value

        return await self._update(key, changed, ttl, keep_ttl)

    async def watch(
        self, prefix: str = "", *, keys_only: bool = False, expiries: bool = True
    ) -> AsyncGenerator[Change, None]:
        """To end it from outside, cancel its task or close the store."""
        refuse_without_expiries(expiries)
        with contextlib.closing(Watcher(self._session.apart(), "prefix", prefix, keys_only)) as watcher:
            end: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._watch_ends.add(end)
            try:
                while change := await _next_before(end, watcher):
                    yield change
            finally:
                self._watch_ends.discard(end)

    def lock(
        self,
        key: str,
        *,
        ttl: float | timedelta = 30,
        wait: float | timedelta | None = None,
        on_lost: Callable[[], object] | None = None,
    ) -> AsyncLock:
        """For `async with`. `on_lost` is a plain function, such as the `cancel` of a task."""
        if inspect.iscoroutinefunction(on_lost):
            raise TypeError("on_lost must be a plain function. To await the loss, use lock.lost.wait().")
        return AsyncLock(Lease(self._session, key, ttl, wait), on_lost)


async def _next_before(end: asyncio.Future[None], watcher: Watcher) -> Change | None:
    """None if `end` comes first."""
    step = asyncio.create_task(watcher.next())
    try:
        await asyncio.wait((step, end), return_when=asyncio.FIRST_COMPLETED)
    finally:
        if step.cancel():
            await asyncio.wait((step,))
    return None if end.done() else step.result()
