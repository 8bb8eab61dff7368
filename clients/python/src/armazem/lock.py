"""The lock of Store: threads renew it and watch its time."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from typing import cast

from .blocking_network import BlockingNetwork, Interrupted, run
from .errors import LockLost
from .lease import Lease
from .session import Session


class Lock:
    """Made by `Store.lock()`, for one holder at a time. Use it with `with`.

    `lost` is set when the lock can no longer be trusted. That is before it expires, unless its key was deleted."""

    def __init__(self, lease: Lease, on_lost: Callable[[], object] | None):
        self.lost = threading.Event()
        self._lease = lease
        self._on_lost = on_lost
        self._keeper: _Keeper | None = None

    def __enter__(self) -> Lock:
        self.acquire()
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        with contextlib.suppress(LockLost) if failure else contextlib.nullcontext():
            self.release()

    @property
    def token(self) -> int:
        """Higher for each new holder of this lock."""
        return self._lease.token

    @property
    def held(self) -> bool:
        return self._keeper is not None and not self.lost.is_set() and self._lease.seconds_left() > 0

    def acquire(self) -> None:
        """Raises Conflict if somebody else holds the lock for longer than `wait`."""
        if self._keeper:
            raise RuntimeError("This lock is acquired already. Each holder needs its own, from Store.lock().")
        run(self._lease.acquire())
        self.lost.clear()
        self._keeper = _Keeper(self._lease, self.lost, self._on_lost)

    def release(self) -> None:
        """Raises LockLost if the lock was lost meanwhile. Does nothing if it is not acquired."""
        keeper, self._keeper = self._keeper, None
        if not keeper:
            return
        keeper.stop()
        try:
            if self.lost.is_set():
                raise self._lease.loss()
            run(self._lease.release())
        except LockLost:
            self.lost.set()
            raise


class _Keeper:
    """One thread renews. Another tells of the loss, because looking up a host name can block for any time."""

    def __init__(self, lease: Lease, lost: threading.Event, on_lost: Callable[[], object] | None):
        self._lease, self._lost, self._on_lost = lease, lost, on_lost
        self._has_ended = threading.Event()
        self._is_stopped = False
        session = lease.session_for_renewals()
        self._network = cast(BlockingNetwork, session.transport.network)
        threading.Thread(target=self._renew, args=[session], name="armazem-renew", daemon=True).start()
        threading.Thread(target=self._tell_of_loss, name="armazem-lock", daemon=True).start()

    def stop(self) -> None:
        self._is_stopped = True
        self._has_ended.set()
        self._network.interrupt()

    def _renew(self, session: Session) -> None:
        try:
            with contextlib.suppress(Interrupted):
                run(self._lease.keep_renewing(session))
        finally:
            self._has_ended.set()

    def _tell_of_loss(self) -> None:
        while (left := self._lease.seconds_left()) and not self._has_ended.wait(left):
            pass
        if self._is_stopped:
            return
        self._lost.set()
        self._network.interrupt()
        if self._on_lost:
            self._on_lost()
