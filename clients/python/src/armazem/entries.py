"""What reads and watches return."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Optional

from .values import embedded


@dataclass(frozen=True)
class Entry:
    value: Any
    version: str
    content_type: str
    expires_at: Optional[datetime]  # noqa: UP045 (frameworks evaluate it, also in Python 3.9)


@dataclass(frozen=True)
class Change:
    """`type` is `put`, `delete` or `reset`. After a `reset`, read the keys: the watch has begun, or has lost changes.

    `value` is None if it has more than 4 KiB, and can be for any collection. Read it with `get()`. Only a watch with
    `expiries` has the type `expire`, and `expires_at`."""

    type: str
    key: str = ""
    version: str = ""
    value: Any = None
    expires_at: Optional[datetime] = None  # noqa: UP045


def time_of(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text.replace("Z", "+00:00")) if text else None


def entry_of(members: dict[str, Any], collections_as_bytes: bool) -> Entry:
    """Of an entry in a list or in the answer to a batch."""
    value = embedded(members, collections_as_bytes)
    return Entry(value, members["version"], members["content_type"], time_of(members.get("expires_at")))
