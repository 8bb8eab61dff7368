"""Keeps a cluster out of other people's folders, and their files out of its removal."""

from __future__ import annotations

import re
import shutil
import sys
import time
from pathlib import Path

from first_start.state import FirstStart

CANCEL_SECONDS = 10
SETTINGS_FILES = ("cluster.json", "deployment.json")
# These are all names that a native cluster or the containers have ever made in their folder.
OWN_NAME = re.compile(
    r"((api|worker|redis|rabbitmq|etcd|postgres|cockroach)-\d+|epmd|haproxy|nginx|migrate|rabbitmq|postgres|cockroach"
    r"|secrets|pids|logs|lock|config|unchecked|server-path|rabbitmq-founded|postgres-locks|archive-reading|engine-probe"
    r"|cluster\.json|deployment\.json|outdated\.json|compose\.env|restore\.lock)(\.new)?"
)
# A new file system has the first, and an interrupted --at leaves the second.
HARMLESS = ("lost+found", "archive-reading")


def require_own_or_empty(settings_file: Path) -> None:
    data = settings_file.parent
    if settings_file.exists() or not data.exists():
        return
    is_begun = FirstStart(data).needs_check() and not any((data / name).exists() for name in SETTINGS_FILES)
    if not is_begun and (others := sorted(path.name for path in data.iterdir() if path.name not in HARMLESS)):
        raise ValueError(f"{data} has other files, such as {others[0]}; give --data a new or empty folder.")


def allow_cancel(announcement: str) -> None:
    """Only a person at a terminal gets the time to read it."""
    print(announcement, flush=True)
    if sys.stdin.isatty() and sys.stdout.isatty():
        print(f"Press Ctrl-C within {CANCEL_SECONDS} s to keep the data as it is.", flush=True)
        time.sleep(CANCEL_SECONDS)


def remove(data: Path) -> str:
    """Returns what it has done. The file of the choices goes last, so that an interrupted removal can be repeated."""
    for path in sorted(data.iterdir(), key=lambda path: path.name in SETTINGS_FILES):
        if not OWN_NAME.fullmatch(path.name):
            continue
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    if kept := sorted(path.name for path in data.iterdir()):
        return f"removed the cluster from {data}, and kept what it has not made: {', '.join(kept)}"
    if not (data.is_symlink() or data.is_mount()):
        data.rmdir()
    return f"removed {data}"
