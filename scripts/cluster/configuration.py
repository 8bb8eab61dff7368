"""Compares the servers' configuration with the one that this release would write (docs/design/running-a-cluster.md)."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

# It has the names of what differs, for each component that is outdated.
Differences = dict[str, list[str]]
# In these files, a line that begins with # or % is a comment.
WITH_COMMENTS = (".cfg", ".conf", ".config", ".sh", ".yaml", ".yml")


def with_real_paths(text: str) -> str:
    """The caller may have reached the data directory through a link, or with "..". Paths of URLs stay as they are."""

    def real(path: re.Match[str]) -> str:
        return os.path.realpath(path[0]) if os.path.isdir(path[1]) else path[0]

    return re.sub(r"""(/[^\s"',;:/]+)/[^\s"',;:]+""", real, text)


@contextlib.contextmanager
def cores_of(pid: int) -> Iterator[None]:
    """Numbers of threads follow the cores that a start may use. In the block, this thread has those of a process."""
    own = os.sched_getaffinity(0)
    with contextlib.suppress(OSError):
        os.sched_setaffinity(0, os.sched_getaffinity(pid))
    try:
        yield
    finally:
        os.sched_setaffinity(0, own)


def essence(file: Path, text: str, incidental: str) -> list[str]:
    lines = with_real_paths(re.sub(incidental, "", text)).splitlines()
    if file.suffix not in WITH_COMMENTS:
        return lines
    return [line for line in lines if line.strip() and not line.lstrip().startswith(("#", "%"))]


def differing(wanted: Mapping[Path, str], incidental: str = "") -> list[str]:
    """Returns the names of the files that are missing or say something else. The regular expression `incidental`
    matches text that depends on the moment of a start."""

    def differs(file: Path, text: str) -> bool:
        try:
            present = file.read_text("utf-8", "surrogateescape")
        except FileNotFoundError:
            return True
        return essence(file, present, incidental) != essence(file, text, incidental)

    return [file.name for file, text in wanted.items() if differs(file, text)]


def describe(differences: Differences) -> str:
    groups: dict[str, list[str]] = {}
    for name, what in differences.items():
        groups.setdefault(", ".join(what), []).append(name)
    return "; ".join(f"{', '.join(names)} ({what})" for what, names in groups.items())
