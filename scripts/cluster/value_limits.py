"""The sizes and times of NGINX that follow from value-max. Each is above the API's own, so that the API answers."""

from __future__ import annotations

import math

# The API gives its store more time at this rate (pg_time_for in src/adapters/postgres/connection.h).
STORE_BYTES_PER_SECOND = 4_000_000
# The API answers a small read within 10 s, and a small write within 30 s.
READ_SECONDS, WRITE_SECONDS = 15, 40
# An API writes large values one after the other. The time is enough for this many, even at that rate.
LARGE_WRITES_IN_LINE = 16
# In JSON, a byte of a value can need six. The rest is room for a batch.
JSON_BYTES_PER_BYTE, BATCH_MEBIBYTES = 6, 10


def of_nginx(value_bytes: int) -> dict[str, str]:
    """Returns values for nginx.conf.in."""
    seconds = math.ceil(value_bytes / STORE_BYTES_PER_SECOND)
    return {
        "BODY_MAX": f"{JSON_BYTES_PER_BYTE * math.ceil(value_bytes / 2**20) + BATCH_MEBIBYTES}m",
        "READ_SECONDS": str(READ_SECONDS + seconds),
        "WRITE_SECONDS": str(WRITE_SECONDS),
        "LARGE_WRITE_SECONDS": str(WRITE_SECONDS + LARGE_WRITES_IN_LINE * seconds),
    }
