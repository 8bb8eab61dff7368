"""Reads the times of commits from the archived log, without replaying it."""

from __future__ import annotations

import contextlib
import datetime
import re
import subprocess
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

from .. import wal
from .log_files import LogFiles
from .repository import CALL_SECONDS, Damaged, Repository
from .upkeep import ArchivedLog

COMMIT = re.compile(r"lsn: (\S+), prev \S+, desc: COMMIT (\S+ \S+)")


def commit_times(
    repository: Repository, programs: Path, log: LogFiles, start: int, end_segment: int
) -> Iterator[float]:
    """Yields them from the position `start` on, up to a gap or damage. It fetches one file at a time."""
    archived = ArchivedLog(repository, log)
    with contextlib.suppress(Damaged):
        for segment in takewhile(archived.__contains__, range(start // log.segment_bytes, end_segment)):
            file = repository.scratch / log.path(segment).name
            repository.call("archive-get", f"--pg1-path={log.folder.parent}", file.name, str(file))
            # It reports an error for a record that goes on in the next file.
            command = [str(programs / "pg_waldump"), "--rmgr=Transaction", str(file)]
            dump = subprocess.run(command, env={"TZ": "UTC"}, capture_output=True, timeout=CALL_SECONDS, check=False)
            file.unlink()
            for position, time in COMMIT.findall(dump.stdout.decode(errors="replace")):
                if wal.position(position) >= start:
                    yield datetime.datetime.fromisoformat(f"{time}Z").timestamp()
