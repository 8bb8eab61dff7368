"""Bounds the log of every process. A log that is too large moves to NAME.log.1, which replaces the one before.

The programs keep their file open and append, so it is copied and then cut. Lines between these two steps are lost.

On several machines, the service does this. On one machine, this file runs as a small daemon.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

LOG_BYTES_MAX = 64 << 20
LOOK_SECONDS = 5


def copy_end(log: Path, size: int, bytes_max: int) -> None:
    """An earlier version may have left a log of any size."""
    descriptor = os.open(log.with_suffix(".log.1"), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with open(descriptor, "wb") as copy, log.open("rb") as source:
        os.sendfile(copy.fileno(), source.fileno(), max(0, size - 2 * bytes_max), 2 * bytes_max)


def rotate(folder: Path, bytes_max: int) -> None:
    for log in folder.glob("*.log"):
        with contextlib.suppress(OSError):
            if (size := log.stat().st_size) > bytes_max:
                with contextlib.suppress(OSError):  # The disk may be full.
                    copy_end(log, size, bytes_max)
                os.truncate(log, 0)


def keep_rotating(folder: Path, bytes_max: int, is_wanted: Callable[[], bool]) -> None:
    while True:
        time.sleep(LOOK_SECONDS)
        if not is_wanted():
            return
        rotate(folder, bytes_max)


if __name__ == "__main__":
    logs, limit, pid_file = sys.argv[1:]
    keep_rotating(Path(logs), int(limit), Path(pid_file).exists)
