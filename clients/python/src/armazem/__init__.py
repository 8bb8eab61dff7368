"""Client for Armazém, a key-value store with a REST API.

    from armazem import Store

    store = Store()
    store.put("greeting", "Olá")
    print(store.get("greeting").value)
"""
from .async_lock import AsyncLock
from .async_store import AsyncStore
from .collection import HashValue, ListValue, SetValue, SortedSetValue
from .entries import Receipt
from .errors import ArmazemError, Conflict, Forbidden, KeyRequired, LockLost, OutOfRange, Refused, TooOld, Unreachable
from .lock import Lock
from .operations import Transaction
from .store import Change, Entry, Store
from .watch import Watch

__all__ = [
    "ArmazemError", "AsyncLock", "AsyncStore", "Change", "Conflict", "Entry", "Forbidden", "HashValue", "KeyRequired",
    "ListValue", "Lock", "LockLost", "OutOfRange", "Receipt", "Refused", "SetValue", "SortedSetValue", "Store",
    "TooOld", "Transaction", "Unreachable", "Watch",
]
