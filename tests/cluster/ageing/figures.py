"""What each process of a cluster uses, and whether that levels off."""

from __future__ import annotations

import contextlib
import os
import re
import statistics
from collections.abc import Iterable, Sequence
from pathlib import Path

from cluster import Cluster
from support.descriptors import descriptors

MIB = 1 << 20
# {kind: growth from the second third to the last that counts as noise}. Disk, log and memory are in MiB.
NOISE = {"disk": 4.0, "log": 0.25, "memory": 4.0, "sessions": 3.0, "files": 8.0}
NOISE_SHARE = 0.1
Sample = dict[tuple[str, str], float]  # by process and kind


def disk_bytes(paths: Iterable[Path]) -> int:
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.lstat().st_blocks * 512
    return total


def files_below(folder: Path) -> list[Path]:
    return [Path(parent, name) for parent, _, names in os.walk(folder) for name in names]


def heap_bytes(pids: Iterable[int]) -> int:
    """Anonymous memory. The kernel has this sum ready, while it walks all pages for the figure of the status."""
    total = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            total += sum(map(int, re.findall(rb"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_bytes())))
    return total << 10


def sample(cluster: Cluster) -> Sample:
    """A session is an open socket. A component counts with all its children."""
    daemons = {name: part.daemon for name, part in cluster.components.items()}
    daemons |= {f"guard-{node.number}": node.guard for node in cluster.tiers["sql"].servers}
    daemons["rotation"] = cluster.rotation
    found: Sample = {}
    for name, daemon in daemons.items():
        if not daemon.running():
            raise RuntimeError(f"{name} has ended: {daemon.log_tail()}")
        pids = daemon.family()
        opened = descriptors(pids)
        sockets = sum(target.startswith("socket:") for target in opened)
        found[name, "disk"] = disk_bytes(files_below(cluster.settings.data / name)) / MIB
        found[name, "log"] = disk_bytes(daemon.log.parent.glob(f"{name}[.-]*")) / MIB
        found[name, "memory"] = heap_bytes(pids) / MIB
        found[name, "sessions"] = sockets
        found[name, "files"] = len(opened) - sockets
    return found


def thirds(values: Sequence[float]) -> list[Sequence[float]]:
    return [values[len(values) * third // 3 : len(values) * (third + 1) // 3] for third in range(3)]


def grows(kind: str, values: Sequence[float]) -> bool:
    """The first third is for warming up. A sawtooth may raise the peak or the median, but growth raises both."""
    _, second, last = thirds(values)
    allowed = max(NOISE[kind], NOISE_SHARE * max(second))
    return max(last) - max(second) > allowed and statistics.median(last) - statistics.median(second) > allowed


def growing(samples: Sequence[Sample]) -> list[tuple[str, str]]:
    return [key for key in samples[0] if grows(key[1], [each[key] for each in samples])]


def table(samples: Sequence[Sample]) -> str:
    """In Markdown, with the peak of each third."""

    def cell(name: str, kind: str) -> str:
        values = [each[name, kind] for each in samples]
        peaks = " / ".join(f"{max(part):.{int(kind == 'log')}f}" for part in thirds(values))
        return peaks + " GROWS" * grows(kind, values)

    rows = [["process", "disk, MiB", "log, MiB", "memory, MiB", "sessions", "open files"], ["---"] * 6]
    rows += [[name, *(cell(name, kind) for kind in NOISE)] for name in dict.fromkeys(name for name, _ in samples[0])]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(f"| {' | '.join(map(str.ljust, row, widths))} |" for row in rows)
