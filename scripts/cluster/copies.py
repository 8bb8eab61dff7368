"""Keeps a command on one folder from acting on the cluster of another one.

A copy of a folder names the original's processes, and folders with the same name share Compose's project. So what runs
is asked which files it uses. That needs no mark, and so also holds for clusters of earlier releases.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

from cluster.processes import PROC, Identity

STAGING = "For a second cluster, restore a backup into a new --data with another name and other ports."


class RunsElsewhere(RuntimeError):
    """Nothing of this folder runs, and nothing of it may start."""

    def __init__(self, data: Path, original: Path) -> None:
        self.fact = f"nothing runs in {data}: what it names belongs to the cluster in {original}"
        super().__init__(f"{self.fact}. {STAGING}")


def require_own(data: Path, settings_file: str, used: Iterable[Path]) -> None:
    """`used` are paths that the running parts use. Each belongs to the nearest cluster above it, if there is one."""
    for path in used:
        clusters = (up for up in path.parents if os.path.exists(up / settings_file) and os.path.exists(up / "secrets"))
        if (folder := next(clusters, None)) and not (data.exists() and folder.samefile(data)):
            raise RunsElsewhere(data, folder)


def require_own_processes(data: Path) -> None:
    used = []
    for identity in map(Identity.read, data.glob("pids/*.pid")):
        if identity and identity.runs():
            with contextlib.suppress(OSError):  # The servers of other users may not show it, but one process is enough.
                used.append((PROC / str(identity.pid) / "cwd").readlink())
    require_own(data, "cluster.json", used)
