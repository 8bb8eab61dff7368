"""Every error that comes from the server or the network is an ArmazemError."""
from __future__ import annotations

import re
from datetime import datetime
from typing import Any


class ArmazemError(Exception):
    """`problem` is the server's explanation (RFC 9457) with all its members. It is empty if the server gave none."""

    def __init__(self, message: str, problem: dict[str, Any] | None = None, retry_after: float | None = None):
        super().__init__(message)
        self.problem = problem or {}
        # Seconds after which the same request can succeed; None if it will fail again.
        self.retry_after = retry_after

    @property
    def type(self) -> str:
        """Identifies the problem and never changes, for example `urn:armazem:problem:value-too-large`."""
        return str(self.problem.get("type", "about:blank"))

    @property
    def title(self) -> str:
        return str(self.problem.get("title", ""))

    @property
    def detail(self) -> str:
        return str(self.problem.get("detail", ""))

    @property
    def index(self) -> int | None:
        """Of the operation that made a transaction fail, from 0."""
        found = re.match(r"operations\[(\d+)\]", str(self.problem.get("field")))
        return int(found[1]) if found else None


class Unreachable(ArmazemError):
    """No server answered in time. A write may or may not have happened."""


class TooOld(ArmazemError):
    """The server lacks something that this library needs: it is too old, or it is not Armazém."""


class KeyRequired(ArmazemError):
    """The server requires an API key, and the request had none or a wrong one."""


class Forbidden(ArmazemError):
    """The API key does not allow this. The message names the missing right."""


class Conflict(ArmazemError):
    """The condition of a write does not hold, because another client was faster. Nothing was changed."""


class Refused(ArmazemError):
    """Any other problem. Decide by `type`."""


class OutOfRange(Refused):
    """The sum would be less than `min` or more than `max`. Nothing was changed."""

    # Of the counter as it is. None in a transaction.
    value: int | None = None
    expires_at: datetime | None = None


class LockLost(ArmazemError):
    """The lock was lost before its release, so somebody else may have held it meanwhile."""
