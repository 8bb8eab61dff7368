"""Which file of the write-ahead log a standby needs next, from its data directory alone.

A former primary that was rewound takes no connection until it has caught up, so SQL cannot ask it. A segment's number
is its position in the log divided by the size of a file.
"""

from __future__ import annotations

import re
import struct
import subprocess
from pathlib import Path

SEGMENT_NAME = re.compile(r"[0-9A-F]{24}")
# The first page of a file begins with its position in the log (XLogPageHeaderData.xlp_pageaddr).
PAGE_HEADER = struct.Struct("=8xQ")


def position(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def segment_of_name(name: str, segment_bytes: int) -> int:
    """The first eight digits are the timeline."""
    return (int(name[8:16], 16) << 32) // segment_bytes + int(name[16:], 16)


class Control:
    """What pg_controldata says."""

    def __init__(self, programs: Path, database: Path) -> None:
        command = [str(programs / "pg_controldata"), str(database)]
        text = subprocess.run(command, env={"LC_ALL": "C"}, capture_output=True, text=True, timeout=10, check=True)
        fields = dict(re.findall(r"(?m)^(.+?): +(.*)$", text.stdout))
        self.system = int(fields["Database system identifier"])
        self.segment_bytes = int(fields["Bytes per WAL segment"])
        self.redo = position(fields["Latest checkpoint's REDO location"])


def written_segments(database: Path, segment_bytes: int) -> set[int]:
    """Leaves out the files that PostgreSQL has only prepared or renamed for later use."""
    found = set()
    for path in (database / "pg_wal").iterdir():
        if SEGMENT_NAME.fullmatch(path.name):
            segment = segment_of_name(path.name, segment_bytes)
            with path.open("rb") as file:
                header = file.read(PAGE_HEADER.size).ljust(PAGE_HEADER.size, b"\0")
            if PAGE_HEADER.unpack(header)[0] == segment * segment_bytes:
                found.add(segment)
    return found


def first_missing_segment(database: Path, control: Control) -> int:
    label = database / "backup_label"
    start = re.search(r"START WAL LOCATION: (\S+)", label.read_text()) if label.exists() else None
    segment = (position(start[1]) if start else control.redo) // control.segment_bytes
    written = written_segments(database, control.segment_bytes)
    while segment in written:
        segment += 1
    return segment
