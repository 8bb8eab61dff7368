"""The lock of AsyncStore: a task renews it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from .errors import LockLost
from .lease import Lease


class AsyncLock:
    """Made by `AsyncStore.lock()`. As Lock, but for `async with`. A blocked event loop cannot renew it."""

    def __init__(self, lease: Lease, on_lost: Callable[[], object] | None):
        self._lease = lease
        self._on_lost = on_lost
        self._lost = asyncio.Event()
        self._keeper: asyncio.Task[None] | None = None

    async def __aenter__(self) -> AsyncLock:
        await self.acquire()
        return self

    async def __aexit__(self, failure: object, *_: object) -> None:
        with contextlib.suppress(LockLost) if failure else contextlib.nullcontext():
            await self.release()

    @property
    def token(self) -> int:
        return self._lease.token

    @property
    def held(self) -> bool:
        return self._keeper is not None and not self.lost.is_set() and self._lease.seconds_left() > 0

    @property
    def lost(self) -> asyncio.Event:
        return self._lost

    async def acquire(self) -> None:
        if self._keeper:
            raise RuntimeError("This lock is acquired already. Each holder needs its own, from AsyncStore.lock().")
        await self._lease.acquire()
        self.lost.clear()
        self._keeper = asyncio.create_task(self._keep())

    async def release(self) -> None:
        keeper, self._keeper = self._keeper, None
        if not keeper:
            return
        keeper.cancel()
        try:
            await self._lease.release()
        except LockLost:
            self.lost.set()
            raise

    async def _keep(self) -> None:
        await self._lease.keep_renewing(self._lease.session_for_renewals())
        self.lost.set()
        if self._on_lost:
            asyncio.get_running_loop().call_soon(self._on_lost)
