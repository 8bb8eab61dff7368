"""The store as an object: one method for each thing that clients do."""
from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from typing import Any, Callable, Optional, cast

from .arguments import NOT_GIVEN, NotGiven
from .blocking_network import BlockingNetwork, run
from .calls import Calls, MemberPages, Pages, open_session
from .entries import Change, Entry, entry_of
from .lease import Lease
from .lock import Lock
from .network import Address
from .operations import Transaction
from .watch import Watch
from .watcher import Watcher

__all__ = ["Change", "Entry", "Store"]


class Store:
    """A client of one server or of a cluster. It never reads a value that is older than one that it has written or read
    before. Several threads may use it.

    `timeout` is how many seconds an operation may take, including its repetitions. With `collections_as_bytes`, the
    value of a collection is its stored bytes, as in version 0.2.0.
    """

    def __init__(self, url: str = "http://127.0.0.1:8000", api_key: Optional[str] = None,
                 timeout: float | timedelta = 10.0, *, collections_as_bytes: bool = False):
        self._session = open_session(BlockingNetwork(Address(url)), api_key, timeout, collections_as_bytes)
        self._calls = Calls(self._session)

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes idle connections. The store stays usable."""
        self._session.transport.network.close()

    def get(self, key: str) -> Optional[Entry]:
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
        """Returns whether the key existed; also True if a cluster could only queue the delete."""
        return run(self._calls.delete(key, if_version=if_version))

    def add(self, key: str, amount: int = 1, *, min: int | None = None, max: int | None = None,
            ttl: float | timedelta | None = None, if_version: str | NotGiven | None = NOT_GIVEN) -> int:
        """Adds to a whole number, and returns the sum. A key that does not exist counts as 0, and gets `ttl`. One that
        exists keeps its expiry. Raises OutOfRange if the sum would be less than `min` or more than `max`."""
        return run(self._calls.add(key, amount, min=min, max=max, ttl=ttl, if_version=if_version))

    def touch(self, key: str, ttl: float | timedelta | None, *,
              if_version: str | NotGiven | None = NOT_GIVEN) -> Optional[str]:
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
                yield entry["key"], entry_of(entry, self._session.collections_as_bytes)

    def members(self, key: str, *, reverse: bool = False, unchanged: bool = False) -> Iterator[Any]:
        """The members of a collection of any size: pairs of name and value for a hash, of member and score for a
        sorted set, and of id and fields for a stream. `reverse` begins at the end of a list, sorted set or stream. The
        pages are not a snapshot: while a list, sorted set or stream changes, even members that stay can be skipped or
        repeated. With `unchanged`, a change between two pages raises Conflict."""
        pages = MemberPages(self._session, key, reverse, unchanged)
        while not pages.is_done:
            yield from run(pages.next())

    def update(self, key: str, change: Callable[[Any], Any], *, ttl: float | timedelta | None = None,
               keep_ttl: bool = False) -> Any:
        """Replaces a value by what `change` returns for it (None if the key does not exist), and returns the new value.

        If another client writes the key meanwhile, calls `change` again with the newer value, so no change is lost.
        The Content-Type stays if text remains text, JSON remains JSON, or bytes remain bytes. A collection keeps its
        type if `change` returns a plain dict, set or list for it, and is deleted if that is empty."""

        async def changed(old: Any) -> Any:
            return change(old)

        return run(self._calls._update(key, changed, ttl, keep_ttl))

    def watch(self, prefix: str = "", *, expiries: bool = False) -> Watch:
        """The changes of all keys that begin with `prefix`, until its `close()`. Begins with a `reset`. Continues after a
        broken connection without losing a change, however long the server is unavailable.

        With `expiries`, a key that expires is a change, too, and changes have `expires_at`."""
        session = self._session.apart()
        return Watch(Watcher(session, "prefix", prefix, expiries), cast(BlockingNetwork, session.transport.network))

    def lock(self, key: str, *, ttl: float | timedelta = 30, wait: float | timedelta | None = None,
             on_lost: Callable[[], object] | None = None) -> Lock:
        """A lock that renews itself, for `with`. It outlives a holder that has died by at most `ttl` seconds.

        Acquiring it waits for `wait` seconds, or for ever. Another thread calls `on_lost` if it is lost."""
        return Lock(Lease(self._session, key, ttl, wait), on_lost)
