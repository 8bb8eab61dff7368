"""Compares the archive with what a restore needs, and removes what the retention no longer needs."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field

from . import clock, records
from .log_files import LogFiles
from .records import Record
from .repository import LONG_CALL_SECONDS, Copy, Repository

# A restore replays the log since the last copy. An idle cluster begins files of this total size in a day.
LOG_BYTES_PER_COPY_MIN = 8 << 30
LOG_PER_DATA = 4
BETWEEN_COPIES_SECONDS_MIN = 3600


@dataclass(frozen=True)
class Flaws:
    """The lists of the archive's files do not show these."""

    damaged: frozenset[str] = frozenset()
    clock_step: int = 0


@dataclass
class Survey:
    usable: list[Copy] = field(default_factory=list)
    base: Copy | None = None  # The newest state can be restored from it.
    gaps: list[list[float]] = field(default_factory=list)  # Some times between each pair cannot be restored.
    wants_copy: bool = False
    is_shared: bool = False
    oldest: float = 0
    problem: str = ""


class ArchivedLog:
    """It keeps one folder's list at a time, because a busy week has millions of files."""

    def __init__(self, repository: Repository, log: LogFiles) -> None:
        self.repository, self.log = repository, log
        major = (log.folder.parent / "PG_VERSION").read_text().strip()
        self.top = f"archive/{repository.system}/{major}-1"
        self.folder = ""
        self.names: set[str] = set()

    def __contains__(self, segment: object) -> bool:
        assert isinstance(segment, int)
        name = self.log.path(segment).name
        if name[:16] != self.folder:
            sizes = self.repository.sizes(f"{self.top}/{name[:16]}")
            self.folder = name[:16]
            self.names = {file[:24] for file, size in sizes.items() if size and file.endswith(".zst")}
        return name in self.names


def is_whole(repository: Repository, copy: Copy) -> bool:
    sizes = repository.sizes(f"backup/{repository.system}/{copy.label}", "--recurse")
    stored = sum(size for name, size in sizes.items() if not name.startswith("backup.manifest"))
    return bool(sizes.get("backup.manifest")) and stored >= copy.stored_bytes


def judge(copies: list[Copy], archived: ArchivedLog | set[int], log: LogFiles, record: Record) -> Survey:
    """`copies` are those whose own files are whole."""

    def has_log(start: int, stop: int) -> bool:
        return all(segment in archived for segment in log.segments(start, stop))

    end, found = record.next_segment * log.segment_bytes, Survey()
    # A primary that was being replaced can finish a copy of a state that the cluster never had.
    copies = [copy for copy in copies if log.timeline_at(copy.stop - 1) == copy.timeline]
    for copy in copies:
        is_joined = not found.usable or has_log(found.usable[-1].stop, copy.start)
        if copy.stop <= end and has_log(copy.start, copy.stop):
            if not is_joined:
                found.gaps.append([found.usable[-1].time, copy.time])
            found.usable.append(copy)
    if found.usable and has_log(found.usable[-1].stop, end):
        found.base = found.usable[-1]
    awaits_log = any(copy.stop > end for copy in copies)
    found.wants_copy = not awaits_log and (found.base is None or is_outgrown(found.base, end, record))
    return found


def age_of(copy: Copy, record: Record) -> float:
    return clock.age(record.spans or clock.extended([], record.seen_at, 0), copy.time, copy.stop)


def is_outgrown(copy: Copy, end: int, record: Record) -> bool:
    age = age_of(copy, record)
    has_much_log = end - copy.stop > max(LOG_PER_DATA * copy.data_bytes, LOG_BYTES_PER_COPY_MIN)
    return age > record.keep_seconds or (has_much_log and age > BETWEEN_COPIES_SECONDS_MIN)


def prune(repository: Repository, copies: list[Copy], first: Copy, earlier_clusters: list[str]) -> None:
    """Removes all that is older than `first`."""
    if older := copies.index(first):
        repository.call("expire", f"--repo1-retention-full={len(copies) - older}", seconds=LONG_CALL_SECONDS)
    for earlier in map(repository.of, earlier_clusters):
        earlier.call("stop")
        earlier.call("stanza-delete", "--force", seconds=LONG_CALL_SECONDS)


def survey(repository: Repository, log: LogFiles, record: Record, flaws: Flaws) -> Survey:
    copies, clusters = repository.copies(), records.of_all(repository)
    sound = [copy for copy in copies if not copy.is_damaged]
    whole = [copy for copy in sound if copy.label not in flaws.damaged and is_whole(repository, copy)]
    found = judge(whole, ArchivedLog(repository, log), log, record)
    if sound and (sound[-1] not in whole or sound[-1].start < flaws.clock_step):
        found.wants_copy = True
    if strangers := [system for system in records.owners(clusters) if system != repository.system]:
        found.is_shared = True
        found.problem = f"another cluster uses it, too: {records.describe(clusters, strangers)}"
    if not found.usable:
        return found
    if sound[0] != found.usable[0]:
        found.gaps.insert(0, [sound[0].time, found.usable[0].time])
    earlier = [system for system in record.continues if system in clusters and system not in strangers]
    found.oldest = found.usable[0].time
    if expired := [copy for copy in found.usable if age_of(copy, record) >= record.keep_seconds]:
        found.oldest = expired[-1].time
        found.gaps = [gap for gap in found.gaps if gap[1] > found.oldest]
        try:
            prune(repository, copies, expired[-1], earlier)
        except OSError as error:
            found.problem = f"old files cannot be removed: {error}"
    return found


def make_copy(repository: Repository) -> bool:
    """Returns false if it has met damaged pages."""
    repository.make_copy()
    made = repository.copies()[-1]
    if made.is_damaged:
        with contextlib.suppress(OSError):  # pgBackRest never removes the only copy.
            repository.call("expire", f"--set={made.label}", seconds=LONG_CALL_SECONDS)
    return not made.is_damaged
