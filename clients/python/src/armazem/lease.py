"""A lock in the store, with the same keys as in TypeScript and `armazem lock` (docs/reference/libraries.md)."""

from __future__ import annotations

import contextlib
import math
import os
import socket
import time
import uuid

from .arguments import seconds_of, text_of
from .errors import ArmazemError, Conflict, LockLost
from .operations import operation, put_operation
from .session import Session
from .values import encode
from .watcher import Watcher

TTL_SECONDS_MAX = 86_400
# A waiter also tries this often without an event, in case a proxy holds events back.
ROUND_SECONDS = 30.0
# Of the time to live. The rest allows for clocks that differ in speed.
TRUSTED_PART = 0.9


class Lease:
    def __init__(self, session: Session, key: str, ttl: object, wait: object):
        self.key = text_of("key", key)
        self.token = 0
        self._session = session
        self._ttl = math.ceil(seconds_of("ttl", ttl))
        if not 1 <= self._ttl <= TTL_SECONDS_MAX:
            raise ValueError(f"The ttl of a lock is 1 to {TTL_SECONDS_MAX} seconds. It is renewed while it is held.")
        self._wait = math.inf if wait is None else seconds_of("wait", wait)
        if self._wait < 0:
            raise ValueError("wait must be 0 seconds or more. To wait for ever, leave it out.")
        self._holder = ""  # the value of the key; no other holder has the same
        self._version = ""
        self._renewed = -math.inf  # when the last successful request was first sent: the server counts from later
        self._failure: ArmazemError | None = None  # of a renewal

    def seconds_left(self) -> float:
        return 0 if self._failure else max(0, self._renewed + TRUSTED_PART * self._ttl - time.monotonic())

    def loss(self) -> LockLost:
        why = f"it could not be renewed in time. {self._failure or ''}"
        if isinstance(self._failure, Conflict):
            why = "its key was deleted or changed."
        return LockLost(f"The lock {self.key!r} is lost: {why}".strip())

    def session_for_renewals(self) -> Session:
        """They must not wait behind other requests, and a silent connection must leave time for another."""
        return self._session.apart(max(1, self._ttl / 4))

    async def acquire(self) -> None:
        give_up = time.monotonic() + self._wait
        with contextlib.closing(Watcher(self._session.apart(), "key", self.key, keys_only=True)) as watcher:
            while not await self._try_to_take():
                if time.monotonic() >= give_up:
                    raise Conflict(f"Somebody else holds the lock {self.key!r}.")
                until = min(give_up, time.monotonic() + ROUND_SECONDS)
                while (change := await watcher.next(until)) and change.type == "put":
                    pass

    async def keep_renewing(self, session: Session) -> None:
        """Returns when the lock is lost."""
        with contextlib.closing(session.transport.network) as network:
            while True:
                await network.sleep(max(0, self._renewed + self._ttl / 3 - time.monotonic()))
                if not self.seconds_left():
                    return
                try:
                    await self._renew(session, time.monotonic() + self.seconds_left())
                except ArmazemError as error:
                    self._failure = error
                    return

    async def release(self) -> None:
        """If the server is unavailable, the lock expires by itself."""
        if not self.seconds_left():
            raise self.loss()
        deadline = min(self._session.transport.deadline(), time.monotonic() + self.seconds_left())
        try:
            await self._delete(deadline)
        except ArmazemError as error:
            if error.retry_after is None:
                raise

    async def _delete(self, deadline: float) -> None:
        while True:
            try:
                await self._session.transact([operation("delete", self.key, if_match=self._version)], deadline)
                return
            except Conflict as conflict:  # a renewal that was cut off may have changed the version
                (entry,) = await self._session.transact([operation("get", self.key)], deadline)
                if not entry or entry.value != self._holder:
                    self._failure = conflict
                    raise self.loss() from None
                self._version = entry.version

    async def _try_to_take(self) -> bool:
        holder = f"{socket.gethostname()} {os.getpid()} {uuid.uuid4().hex}"
        take = put_operation(self.key, encode(holder), self._ttl, False, {"if_none_match": "*"})
        sent = time.monotonic()
        try:
            self._version, token = await self._session.transact([take, operation("add", f"{self.key}.token")])
            self._holder, self._renewed, self._failure = holder, sent, None
            if time.monotonic() > sent + self._ttl / 3:  # the answer may have taken so long that the lock has expired
                await self._renew(self._session, time.monotonic() + self._ttl / 2)
        except Conflict:
            return False
        self.token = token
        return True

    async def _renew(self, session: Session, deadline: float) -> None:
        sent = time.monotonic()
        touch = operation("touch", self.key, self._ttl, if_match=self._version)
        (self._version,) = await session.transact([touch], deadline)
        self._renewed = sent
