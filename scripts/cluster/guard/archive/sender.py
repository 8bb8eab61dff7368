"""Sends the primary's log to the archive, in rounds.

Order of effects in a round: read the record and check that this database has written it, close the log's file, commit
on two nodes, send the files, and write the record. So the archive only gets a log that every later primary has, too.
Nothing waits for the archive. If PostgreSQL has reused a file that was not sent, a new full copy follows.
"""

from __future__ import annotations

import json
import secrets
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from .. import wal
from ..duty import Duty, say
from ..node import Node
from . import clock, records, upkeep
from .keeper import AFTER_FAILURE_SECONDS, Keeper
from .log_files import LogFiles
from .progress import DAMAGED, NOW, PREDECESSORS, ROLE, TEXT, UNSEEN, WANTED, Progress
from .records import ROUND_SECONDS, Record
from .repository import OFF, SETTINGS_FILE, Place, Repository
from .site import Site

IS_WANTED = f"""SELECT pg_is_in_recovery(), EXISTS (SELECT FROM pg_stat_activity WHERE application_name = '{WANTED}'),
                CASE WHEN pg_is_in_recovery() THEN 0 ELSE pg_current_wal_lsn() - '0/0' END, {NOW}"""
POSITION = """SELECT pg_walfile_name(pg_current_wal_lsn()), pg_current_wal_lsn()::text, bytes_per_wal_segment
              FROM pg_control_init()"""
ROUND_BYTES = 64 << 20  # PostgreSQL keeps eight times as much.
UPLOADS_AT_ONCE = 4
FILES_PER_RECORD = 64
GAPS_SHOWN = 10
READINGS_MAX = 3600


class Sender(Duty):
    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.session = node.session()
        self.run = secrets.token_hex(8)
        self.keeper = Keeper(node)
        self.scratch = node.database.with_name("archive")
        self.first_seen: float | None = None
        self.place, self.is_standby = Place(), True
        self.next_round = 0.0
        self.round_position = 0
        self.readings: deque[tuple[float, int]] = deque(maxlen=READINGS_MAX)  # The next round takes them.

    def look(self) -> None:
        file = self.node.config_file.with_name(SETTINGS_FILE)
        place = Place(**json.loads(file.read_text())) if file.exists() else Place()
        if not place.url:
            return
        ((is_standby, is_wanted, position, now),) = self.session.rows(IS_WANTED)
        if (place, is_standby) != (self.place, self.is_standby):
            self.place, self.is_standby, self.keeper, self.next_round = place, is_standby, Keeper(self.node), 0.0
            self.session.close()  # That ends its name UNSEEN.
            self.readings.clear()
        if not is_standby:
            self.readings.append((now, int(position)))
        is_due = time.monotonic() >= self.next_round or position >= self.round_position + ROUND_BYTES
        if not (is_wanted or is_due or self.keeper.has_news()):
            return
        begun, self.round_position = time.monotonic(), position
        self.next_round = begun + AFTER_FAILURE_SECONDS
        ((text,),) = self.session.rows(f"SELECT {TEXT}")
        progress, self.first_seen = Progress.parse(text), self.first_seen or now
        self.scratch.mkdir(mode=0o700, exist_ok=True)
        site = Site(self.scratch, place.url)
        # A node whose files were moved belongs to the owner if its primary has made a round since.
        has_owner = progress.is_restorable and (progress.until or 0) > self.first_seen
        if place.is_set and (has_owner or not site.is_copy()):
            site.settle()
        if is_standby and place.is_set and site.is_copy():
            self.next_round = 0.0  # It must not miss the confirmation before a failover.
            return
        if is_standby:
            self.check_from_standby(progress)
        else:
            self.work_as_primary(progress, now)
        self.next_round = begun + ROUND_SECONDS

    def repository(self) -> Repository:
        ((system,),) = self.session.rows("SELECT system_identifier::text FROM pg_control_system()")
        login = self.session.login
        server = {"PGHOST": login["host"], "PGPASSWORD": login["password"], "PGBACKREST_PG1_PORT": login["port"]}
        server |= {"PGBACKREST_PG1_USER": login["user"], "PGBACKREST_PG1_PATH": str(self.node.database)}
        repository = Repository(self.place, self.scratch, system, server)
        repository.require_directory()
        return repository

    def check_from_standby(self, progress: Progress) -> None:
        """After a failover, this node must find the same archive. A local directory of the same name is another one."""
        name = UNSEEN
        try:
            if self.place.is_set and progress.is_restorable:
                record = records.read(self.repository())
                if record is None or record.until < (progress.until or 0):
                    raise OSError(f"{self.node.name} does not see the primary's files in {self.place.url}")
            name = "armazem-guard"
        finally:
            self.session.rows("SELECT set_config('application_name', %s, false)", name)

    def commit(self, progress: Progress) -> None:
        """Returns when a standby has it, too."""
        ((is_new,),) = self.session.rows("SELECT to_regrole(%s) IS NULL", ROLE)
        change = f"CREATE ROLE {ROLE}; " * is_new + f"COMMENT ON ROLE {ROLE} IS %s"
        # Otherwise each attempt behind a hanging commit would keep a connection of the server.
        self.session.rows(f"SET LOCAL lock_timeout = '3s'; {change}", progress.text())

    def work_as_primary(self, progress: Progress, now: float) -> None:
        url = self.place.url
        if progress.url != url:
            progress = Progress(url, None if url == OFF else now, gap_count=progress.gap_count, runs=progress.runs)
            self.commit(progress)
        if url == OFF:
            return
        self.note_clock(progress)
        try:
            self.make_round(progress, self.keeper.take_survey())
            progress.problem = self.keeper.copy_problem or self.keeper.problem
        except OSError as error:
            progress.problem = str(error)
            if self.session.connection is not None:  # Otherwise the database itself has failed.
                self.commit(progress)
            raise
        self.commit(progress)

    def note_clock(self, progress: Progress) -> None:
        step = clock.last_step_back(progress.spans)
        progress.spans = progress.spans or clock.extended([], progress.until or 0, 0)
        while self.readings:
            progress.spans = clock.extended(progress.spans, *self.readings.popleft())
        if clock.last_step_back(progress.spans) > step:
            say("the clock has gone back; newer times can be named for a restore only after a new full copy")
            progress.gap_count += 1

    def make_round(self, progress: Progress, found: upkeep.Survey | None) -> None:
        repository = self.repository()
        log, segment = self.position()
        record = records.read(repository)
        self.require_ownership(repository, record, progress)
        if record is None:
            record, found = self.claim(repository, progress, segment), None
        record.keep_seconds = self.place.keep_seconds or max(record.keep_seconds, records.KEEP_SECONDS)
        record.spans = progress.spans
        if found:
            self.apply(found, record, progress)
        has_sent = False
        try:
            self.send(repository, log, record, progress)
            has_sent = True
        finally:
            damaged = frozenset(label for (label,) in self.rows_of(DAMAGED))
            self.keeper.note(upkeep.Flaws(damaged, clock.last_step_back(progress.spans)))
            self.keeper.begin(repository, log, record, may_copy=has_sent)  # Pruning may make room in a full archive.

    def rows_of(self, table: str) -> list[tuple[Any, ...]]:
        """The start scripts create it when they have something to say."""
        ((exists,),) = self.session.rows("SELECT to_regclass(%s) IS NOT NULL", table)
        return self.session.rows(f"SELECT * FROM {table}") if exists else []

    def require_ownership(self, repository: Repository, record: Record | None, progress: Progress) -> None:
        site = Site(self.scratch, self.place.url)
        if record is not None:
            progress.is_outdone = not progress.has_made(record.run, record.round)
        if progress.is_outdone:
            progress.is_restorable = False
            raise OSError("it has gone on without this cluster, which is a copy or was rolled back")
        if not site.is_copy():
            return
        if site.has_same_url() or repository.sizes("backup"):
            progress.is_restorable = False
            remedy = f"If this is production, remove {self.node.name}/archive/site"
            raise OSError(f"these files were copied or moved. {remedy}")
        # A copy may begin an empty archive. It gives up its right to all earlier ones.
        progress.runs = {}
        self.commit(progress)
        site.settle()

    def position(self) -> tuple[LogFiles, int]:
        """Returns the log, and its first segment that is not complete."""
        ((name, position, size),) = self.session.rows(POSITION)
        return LogFiles(self.node.database / "pg_wal", int(name[:8], 16), size), wal.position(position) // size

    def claim(self, repository: Repository, progress: Progress, segment: int) -> Record:
        """Begins this cluster's part of the archive, or begins it again after its record was lost."""
        self.note_gap(progress)
        self.keeper.forget()
        ((earlier,),) = self.rows_of(PREDECESSORS) or [({},)]
        clusters = records.of_all(repository)
        if repository.system not in clusters and (strangers := [name for name in clusters if name not in earlier]):
            raise OSError(f"it belongs to another cluster: {records.describe(clusters, strangers)}")
        repository.write_missing_lists(self.node.name)
        last = max(clusters.values(), key=lambda record: record.seen_at, default=Record())
        return Record(next_segment=segment, keep_seconds=last.keep_seconds, continues=earlier)

    def note_gap(self, progress: Progress) -> None:
        if progress.is_restorable:
            say("the archive has a gap; newer writes can be restored only after a new full copy")
            progress.gap_count += 1
        progress.is_restorable = False

    def apply(self, found: upkeep.Survey, record: Record, progress: Progress) -> None:
        record.base, gaps = found.base.label if found.base else "", found.gaps[-GAPS_SHOWN:]
        if found.base is None:
            self.note_gap(progress)
        elif progress.is_restorable and any(gap not in progress.gaps for gap in gaps):
            progress.gap_count += 1
        progress.gaps, progress.oldest = gaps, found.oldest

    def send(self, repository: Repository, log: LogFiles, record: Record, progress: Progress) -> None:
        # A restore to `seen_at` ends at the first later commit, so the files must have this one.
        ((record.seen_at,),) = self.session.rows(f"SELECT {NOW}")
        progress.begin_round(self.run)
        self.commit(progress)
        record.run, record.round = self.run, progress.runs[self.run]
        if log.history:
            repository.call("archive-push", str(log.history))
        record.timeline = log.timeline
        records.write(repository, record, self.node.name)
        # The waiting files come first, so that an archive which refuses them costs no further file.
        self.send_complete_files(repository, log, record, progress)
        self.session.rows("SELECT pg_switch_wal()")
        self.send_complete_files(repository, log, record, progress)
        if record.base:
            record.until = record.seen_at
            records.write(repository, record, self.node.name)
        if record.base and not self.keeper.doubts:
            progress.until, progress.is_restorable = record.until, True

    def send_complete_files(self, repository: Repository, log: LogFiles, record: Record, progress: Progress) -> None:
        _, end = self.position()
        self.commit(progress)
        while record.next_segment < end:
            segments = range(record.next_segment, min(end, record.next_segment + FILES_PER_RECORD))
            if push(repository, [log.path(segment) for segment in segments]):
                record.next_segment = segments.stop
            else:
                record.next_segment, record.base = end, ""
                self.note_gap(progress)
                self.keeper.forget()
            records.write(repository, record, self.node.name)


def push(repository: Repository, files: list[Path]) -> bool:
    """Returns false if PostgreSQL has reused one of them. It renames a file before it overwrites it."""
    if all(map(Path.exists, files)):
        with ThreadPoolExecutor(UPLOADS_AT_ONCE) as pool:
            list(pool.map(lambda file: repository.call("archive-push", str(file)), files))
    return all(map(Path.exists, files))
