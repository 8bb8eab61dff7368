"""How much of this machine's memory PostgreSQL gets for its buffers."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

BUFFERS_MEBIBYTES_MIN, BUFFERS_MEBIBYTES_MAX = 128, 16 * 1024
# PostgreSQL advises a quarter of a machine of its own. Here, the API's budget is half of the machine.
SHARE = 8


def usable_bytes() -> int:
    """Returns the machine's memory, or the lowest limit of this process's control groups."""
    limits = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, name = line.split(":", 2)
        group = Path(name.lstrip("/"))
        file = "memory.limit_in_bytes" if controllers else "memory.max"
        for folder in group, *group.parents:
            with contextlib.suppress(OSError, ValueError):  # The group has no such limit.
                limits.append(int(Path("/sys/fs/cgroup", controllers, folder, file).read_text()))
    return min(limits)


def shared_buffers(memory_bytes: int, nodes: int) -> str:
    """`nodes` of PostgreSQL share this memory."""
    return f"{min(max(memory_bytes // SHARE // nodes >> 20, BUFFERS_MEBIBYTES_MIN), BUFFERS_MEBIBYTES_MAX)}MB"
