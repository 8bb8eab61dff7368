"""The store as an object: one method for each thing that clients do."""
from __future__ import annotations

import threading
import weakref
from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from typing import Any, Callable

from .arguments import NOT_GIVEN, NotGiven
from .blocking_network import BlockingNetwork, run
from .calls import TIMEOUT_SECONDS, Calls, MemberPages, Pages, open_session
from .entries import Change, Entry, Receipt, entry_of
from .lease import Lease
from .lock import Lock
from .network import Address
from .operations import Transaction
from .watch import Watch
from .watcher import Watcher, refuse_without_expiries

__all__ = ["Change", "Entry", "Store"]


class Store:
    """A client of one server or of a cluster. It never reads a value that is older than one that it has written or read
    before. Several threads may use it.

    `timeout` is how many seconds an operation may take, including its repetitions.
    """

    def __init__(self, url: str = "http://127.0.0.1:8000", api_key: str | None = None,
                 timeout: float | timedelta = TIMEOUT_SECONDS):
        self._session = open_session(BlockingNetwork(Address(url)), api_key, timeout)
        self._calls = Calls(self._session)
        self._watches: weakref.WeakSet[Watch] = weakref.WeakSet()
        self._watches_mutex = threading.Lock()

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the watches and closes idle connections. The store stays usable."""
        with self._watches_mutex:
            watches = list(self._watches)
        for watch in watches:
            watch.close()
        self._session.transport.network.close()

    def get(self, key: str) -> Entry | None:
        """Returns None if the key does not exist. A collection above the server's `--value-max` raises Refused; use
        `members()` for it."""
        return run(self._calls.get(key))

    def put(self, key: str, value: Any, *, ttl: float | timedelta | None = None, keep_ttl: bool = False,
            if_version: str | NotGiven | None = NOT_GIVEN, if_absent: bool = False) -> str:
        """Stores `bytes` as they are, a `str` as text, a HashValue, SetValue, ListValue or SortedSetValue as a
        collection, and anything else as JSON. Returns the new version.

        The key expires after `ttl` seconds; without it, the key stays for ever. With `keep_ttl`, a key that exists keeps
        its expiry. Raises Conflict if `if_version` or `if_absent` does not hold."""
        return run(self._calls.put(key, value, ttl=ttl, keep_ttl=keep_ttl, if_version=if_version, if_absent=if_absent))

    def delete(self, key: str, *, if_version: str | NotGiven | None = NOT_GIVEN) -> bool:
        """Returns whether the key existed."""
        return run(self._calls.delete(key, if_version=if_version))

    def put_queued(self, key: str, value: Any, *, ttl: float | timedelta | None = None) -> Receipt:
        """As `put()`, but may return when a cluster has only queued the write. It takes no condition."""
        return run(self._calls.put_queued(key, value, ttl=ttl))

    def delete_queued(self, key: str) -> Receipt:
        """As `delete()`, but may return when a cluster has only queued the write. It takes no condition."""
        return run(self._calls.delete_queued(key))

    def add(self, key: str, amount: int = 1, *, min: int | None = None, max: int | None = None,
            ttl: float | timedelta | None = None, if_version: str | NotGiven | None = NOT_GIVEN) -> int:
        """Adds to a whole number, and returns the sum. A key that does not exist counts as 0, and gets `ttl`. One that
        exists keeps its expiry. Raises OutOfRange if the sum would be less than `min` or more than `max`."""
        return run(self._calls.add(key, amount, min=min, max=max, ttl=ttl, if_version=if_version))

    def touch(self, key: str, ttl: float | timedelta | None, *,
              if_version: str | NotGiven | None = NOT_GIVEN) -> str | None:
        """Lets the key expire after `ttl` seconds, or never. Returns the new version, or None if there is no such key."""
        return run(self._calls.touch(key, ttl, if_version=if_version))

    def get_many(self, keys: Iterable[str]) -> dict[str, Entry]:
        """The newest entries of those keys that exist. To read them at one moment, use `transact()`."""
        return run(self._calls.get_many(keys))

    def put_many(self, values: Mapping[str, Any], *, ttl: float | timedelta | None = None) -> dict[str, str]:
        """Returns the new version of each key. Not atomic: after an error, some may have been written."""
        return run(self._calls.put_many(values, ttl=ttl))

    def delete_many(self, keys: Iterable[str]) -> int:
        """Returns how many existed. Not atomic: after an error, some may have been deleted."""
        return run(self._calls.delete_many(keys))

    def transact(self, transaction: Transaction) -> list[Any]:
        """Applies all operations or none, and returns their results. If one fails, the error's `index` names it."""
        return run(self._calls.transact(transaction))

    def keys(self, prefix: str = "") -> Iterator[str]:
        """All keys that begin with `prefix`, in byte order."""
        pages = Pages(self._session, prefix, with_values=False)
        while not pages.is_done:
            yield from (entry["key"] for entry in run(pages.next()))

    def items(self, prefix: str = "") -> Iterator[tuple[str, Entry]]:
        """As `keys()`, with the entry of each key. The value of a collection above `--value-max` is None."""
        pages = Pages(self._session, prefix, with_values=True)
        while not pages.is_done:
            for entry in run(pages.next()):
                yield entry["key"], entry_of(entry)

    def members(self, key: str, *, reverse: bool = False, unchanged: bool = False) -> Iterator[Any]:
        """The members of a collection of any size: pairs of name and value for a hash, of member and score for a
        sorted set, and of id and fields for a stream. `reverse` begins at the end of a list, sorted set or stream. The
        pages are not a snapshot: while a list, sorted set or stream changes, even members that stay can be skipped or
        repeated. With `unchanged`, a change between two pages raises Conflict."""
        pages = MemberPages(self._session, key, reverse, unchanged)
        while not pages.is_done:
            yield from run(pages.next())

    def update(self, key: str, change: Callable[[Any], Any], *, ttl: float | timedelta | None = None,
               keep_ttl: bool | None = None) -> Any:
        """Replaces a value by what `change` returns for it (None if the key does not exist), and returns the new value.

        If another client writes the key meanwhile, calls `change` again with the newer value, so no change is lost.
        The Content-Type stays if text remains text, JSON remains JSON, or bytes remain bytes. A collection keeps its
        type if `change` returns a plain dict, set or list for it, and is deleted if that is empty.

        The key keeps its expiry, unless `ttl` is given or `keep_ttl` is False. With `keep_ttl=True`, `ttl` is only for a
        new key."""

        async def changed(old: Any) -> Any:
            return change(old)

        return run(self._calls._update(key, changed, ttl, keep_ttl))

    def watch(self, prefix: str = "", *, keys_only: bool = False, expiries: bool = True) -> Watch:
        """The changes of all keys that begin with `prefix`, until its `close()`. Begins with a `reset`. Continues after a
        broken connection without losing a change, however long the server is unavailable.

        A value that its event lacks is read from the server. With `keys_only`, changes have no values."""
        refuse_without_expiries(expiries)
        watch = Watch(Watcher(self._session.apart(), "prefix", prefix, keys_only))
        with self._watches_mutex:
            self._watches.add(watch)
        return watch

    def lock(self, key: str, *, ttl: float | timedelta = 30, wait: float | timedelta | None = None,
             on_lost: Callable[[], object] | None = None) -> Lock:
        """A lock that renews itself, for `with`. It outlives a holder that has died by at most `ttl` seconds.

        Acquiring it waits for `wait` seconds, or for ever. Another thread calls `on_lost` if it is lost."""
        return Lock(Lease(self._session, key, ttl, wait), on_lost)
