"""The sizes and times of NGINX follow from the settings. Each is above the API's own, so that the API answers."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping

from cluster import operator_settings

# The API gives its store more time at this rate (pg_time_for in src/adapters/postgres/connection.h).
STORE_BYTES_PER_SECOND = 4_000_000
# With these defaults, the API answers a small read within 12 s, and a small write within 30 s.
DEFAULT_SECONDS = {"store-timeout": 10, "session-wait": 2, "queue-wait": 5, "confirm-timeout": 2, "failover-wait": 9}
READ_SECONDS, WRITE_SECONDS = 15, 40
UNIT_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 604_800}
# An API writes large values one after the other. The time is enough for this many, even at that rate.
LARGE_WRITES_IN_LINE = 16
# In JSON, a byte of a value can need six. The rest is room for a batch.
JSON_BYTES_PER_BYTE, BATCH_MEBIBYTES = 6, 10


def added_seconds(values: Mapping[str, str], *names: str) -> int:
    """Returns how far these times are above their defaults. The program refuses a time that is not valid."""
    added = 0.0
    for name in names:
        parts = re.findall(r"([0-9]+) ?(ms|[smhdw])", values.get(name, "").lower())
        added += max(0, sum(int(count) * UNIT_SECONDS[unit] for count, unit in parts) - DEFAULT_SECONDS[name])
    return math.ceil(added)


def of_nginx(values: Mapping[str, str]) -> dict[str, str]:
    """Returns values for nginx.conf.in."""
    value_bytes = operator_settings.value_bytes(values)
    read = READ_SECONDS + added_seconds(values, "store-timeout", "session-wait")
    # A write that others overtake begins again for twice the store's time, and then has a last try.
    write = WRITE_SECONDS + 3 * added_seconds(values, "store-timeout", "queue-wait", "confirm-timeout")
    write += added_seconds(values, "failover-wait")
    seconds = math.ceil(value_bytes / STORE_BYTES_PER_SECOND)
    return {
        "BODY_MAX": f"{JSON_BYTES_PER_BYTE * math.ceil(value_bytes / 2**20) + BATCH_MEBIBYTES}m",
        "READ_SECONDS": str(read + seconds),
        "WRITE_SECONDS": str(write),
        "LARGE_WRITE_SECONDS": str(write + LARGE_WRITES_IN_LINE * seconds),
    }
