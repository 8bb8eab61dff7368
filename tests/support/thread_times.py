"""The processor time of a process's threads."""

import contextlib
from pathlib import Path


def busy_seconds(pid: int, name: str = "") -> float:
    """Returns the sum of the living threads whose name begins with `name`. The kernel counts it in nanoseconds."""
    nanoseconds = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended since the listing.
            if (task / "comm").read_text().startswith(name):
                nanoseconds += int((task / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9
