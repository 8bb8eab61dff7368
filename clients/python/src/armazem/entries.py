"""What reads, watches and queued writes return."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .values import embedded


@dataclass(frozen=True)
class Entry:
    value: Any
    version: str
    content_type: str
    expires_at: datetime | None


@dataclass(frozen=True)
class Change:
    """`type` is `put`, `delete`, `expire` or `reset`. After a `reset`, read the keys: the watch has begun, or has lost
    changes.

    A `put` has its `value`, unless the watch has `keys_only` or the value is a collection above `--value-max`."""

    type: str
    key: str = ""
    version: str = ""
    value: Any = None
    expires_at: datetime | None = None


@dataclass(frozen=True)
class Receipt:
    """The result of a write that may be queued. Unless it is `applied`, it is only durable in a cluster's queue, and
    `GET /operations/{version}?key={key}` tells its outcome."""

    key: str
    version: str
    applied: bool


def time_of(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None


def entry_of(members: dict[str, Any]) -> Entry:
    """Of an entry in a list or in the answer to a batch."""
    value = embedded(members)
    return Entry(value, members["version"], members["content_type"], time_of(members.get("expires_at")))
