"""The files of a primary's log. Each failover begins a new timeline, which is part of their names."""

from __future__ import annotations

import re
from pathlib import Path

from .. import wal


class LogFiles:
    def __init__(self, folder: Path, timeline: int, segment_bytes: int) -> None:
        self.folder, self.timeline, self.segment_bytes = folder, timeline, segment_bytes
        self.history = folder / f"{timeline:08X}.history" if timeline > 1 else None
        lines = re.findall(r"(?m)^(\d+)\s+(\S+)", self.history.read_text()) if self.history else []
        self.ends = [(int(number), wal.position(end)) for number, end in lines]

    def timeline_at(self, position: int) -> int:
        return next((number for number, end in self.ends if position < end), self.timeline)

    def path(self, segment: int) -> Path:
        """Where a timeline ends within a segment, the next timeline's file has all of it."""
        timeline = self.timeline_at((segment + 1) * self.segment_bytes - 1)
        high, low = divmod(segment, (1 << 32) // self.segment_bytes)
        return self.folder / f"{timeline:08X}{high:08X}{low:08X}"

    def segments(self, start: int, stop: int) -> range:
        return range(start // self.segment_bytes, (stop - 1) // self.segment_bytes + 1)
