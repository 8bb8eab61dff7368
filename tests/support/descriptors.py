"""The open files of running processes."""

import contextlib
import os
from collections.abc import Iterable


def descriptors(pids: Iterable[int]) -> list[str]:
    """Returns what each descriptor refers to. One that is closed during the listing is left out."""
    found = []
    for pid in pids:
        with contextlib.suppress(OSError):  # The process has just ended.
            for name in os.listdir(f"/proc/{pid}/fd"):
                with contextlib.suppress(OSError):
                    found.append(os.readlink(f"/proc/{pid}/fd/{name}"))
    return found
