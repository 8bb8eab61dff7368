"""Dumps a past state of the archive. A temporary PostgreSQL replays the log, and the archive is only read."""

from __future__ import annotations

import contextlib
import datetime
import math
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from . import clock, records
from .commits import commit_times
from .damaged_log import has_met_damage
from .log_files import LogFiles
from .records import GUIDE, Record, utc
from .repository import LONG_CALL_SECONDS, Copy, Damaged, Repository, run

COPIES_TRIED_MAX = 3
# The temporary server may share its disk with a primary.
FREE_BYTES_MIN = 1 << 30
# With --archive-async, a file after a failover can count as missing (github.com/pgbackrest/pgbackrest/pull/2806).
CONFIGURATION = """listen_addresses = ''
unix_socket_directories = '{sockets}'
hot_standby = off
fsync = off
max_wal_size = 256MB
autovacuum = off
log_timezone = UTC
timezone = UTC
restore_command = 'pgbackrest --no-config archive-get %f "%p"'
recovery_target_timeline = '{timeline}'
recovery_target_action = promote
"""
REACHED = """SELECT extract(epoch FROM pg_last_xact_replay_timestamp()),
  pg_last_wal_replay_lsn() - '0/0', setting FROM pg_settings WHERE name = 'wal_segment_size'"""
CLOCKS_DIFFER_SECONDS_MAX = 600


def tell(text: str) -> None:
    with contextlib.suppress(OSError):  # It goes to the operator's output, which may be a full log or a closed pipe.
        print(text, file=sys.stderr, flush=True)


def copies_before(at: float, copies: list[Copy], record: Record) -> list[Copy]:
    """Returns those from which a replay reaches that time."""
    if len(twice := clock.showing(record.spans, at)) > 1:
        first, last = max(span.first for span in twice), min(span.last for span in twice)
        raise OSError(f"the primary's clock has twice shown the times from {utc(first)} to {utc(last)}; name another")
    window = clock.window_of(record.spans, at)
    if window.end == math.inf and at > (record.until or at):
        return []
    before = [copy for copy in copies if copy.time <= at and copy.stop <= window.end]
    if before and before[-1].start < window.start:
        raise OSError("the primary's clock was wrong; name a time before that, one after the next full copy, or now")
    return [copy for copy in before if copy.start >= window.start]


def choose(repository: Repository, clusters: dict[str, Record], at: float | None) -> tuple[str, float, list[Copy]]:
    """Returns the cluster that had that time, the time, and the copies before it, the newest first."""
    spans = []
    for system in records.lineage(clusters, repository.system):
        record = clusters[system]
        copies = [copy for copy in repository.of(system).copies() if not copy.is_damaged]
        if not copies:
            continue
        if at is None and not record.until:
            raise OSError(f"it does not say where it ends; name a time from {utc(copies[0].time)} on")
        if at is None:  # The newest state does not depend on a clock.
            before = [copy for copy in copies if copy.time <= record.until or copy.label <= record.base]
        else:
            before = copies_before(at, copies, record)
        if before:
            return system, record.until if at is None else at, before[::-1]
        spans.append(f"from {utc(copies[0].time)}" + f" to {utc(record.until)}" * bool(record.until))
    if not spans or at is None:
        raise OSError("it has no full copy yet")
    raise OSError(f"{utc(at)} is outside the archive, which has the times {', and '.join(reversed(spans))}")


def require_room(folder: Path, needed_bytes: int) -> None:
    if (missing := needed_bytes + FREE_BYTES_MIN - shutil.disk_usage(folder).free) > 0:
        raise RuntimeError(f"the disk of the cluster's folder needs {(missing >> 20) + 1} MiB more for the replay")


def failure_in(log: str) -> str:
    causes = re.findall(r"(?:ERROR: \[\d+\]:|FATAL:|PANIC:) +(?!the database system is)(\S.*)", log)
    reached = re.findall(r"last completed transaction was at log time (\S+) ([\d:]+)", log)
    cause = causes[0] if causes else "PostgreSQL has ended"
    if not reached:
        return cause
    return "its log has a gap or is damaged ({}); the last time before that is {}T{}Z".format(cause, *reached[-1])


def has_whole_log(record: Record, reached: float, position: int, segment_bytes: int) -> bool:
    """The last file can end in the middle of a record. Only then does the time of the last commit have to tell."""
    if not record.base:
        return reached >= record.until
    missing_bytes = record.next_segment * segment_bytes - position
    return missing_bytes <= 0 or (missing_bytes < segment_bytes and reached >= record.until)


def programs_for(data: Path, usual: Path) -> Path:
    major = (data / "PG_VERSION").read_text().strip()
    for programs in Path(f"/usr/lib/postgresql/{major}/bin"), usual:
        server = programs / "postgres"
        if server.exists() and re.search(rf"\) {major}\b", run([str(server), "-V"], {})):
            return programs
    raise RuntimeError(f"only PostgreSQL {major} can read it. Install postgresql-{major}; see {GUIDE}")


@dataclass
class Replay:
    """Replays one cluster's log up to the first commit after `at`, or to its end."""

    repository: Repository
    record: Record
    at: float | None
    programs: Path

    def dump(self, copies: list[Copy], file: Path, damaged: list[str]) -> float:
        """Returns the time of the last commit in the state. An older copy stands in for one that is damaged."""
        errors = []
        for copy in copies[:COPIES_TRIED_MAX]:
            try:
                return self.dump_from(copy, file)
            except OSError as error:
                errors.append(error)
                damaged += [copy.label] * isinstance(error, Damaged)
        raise errors[0]

    def dump_from(self, copy: Copy, file: Path) -> float:
        data = self.repository.scratch / copy.label
        require_room(self.repository.scratch, 2 * copy.data_bytes)
        tell(f"Reading the full copy of {utc(copy.time)}, and the log up to {utc(self.at or self.record.until)} …")
        try:
            options = f"--set={copy.label}", f"--pg1-path={data}", "--process-max=4"
            self.repository.call("restore", *options, seconds=LONG_CALL_SECONDS)
            programs = programs_for(data, self.programs)
            with self.server(programs, data) as sockets:
                login = "-h", sockets, "-U", "armazem"
                last_commit, *sizes = run([str(programs / "psql"), *login, "-XAtc", REACHED], {}).split("|")
                reached = float(last_commit or copy.time)
                self.require_whole(programs, data, reached, *map(int, sizes))
                dump = [str(programs / "pg_dump"), "--format=custom", "--compress=1", "--file", str(file), *login]
                run(dump, {}, seconds=LONG_CALL_SECONDS)
            return reached
        finally:
            shutil.rmtree(data, ignore_errors=True)

    @property
    def log_file(self) -> Path:
        return self.repository.scratch / "postgres.log"

    def log(self) -> str:
        return self.log_file.read_text(errors="replace")

    def failure(self, data: Path, text: str) -> OSError:
        return Damaged(text) if has_met_damage(self.repository, data, self.log()) else OSError(text)

    def require_whole(self, programs: Path, data: Path, reached: float, position: int, segment_bytes: int) -> None:
        """Without a target, PostgreSQL takes any missing file for the end. With one, it trusts the times of commits."""
        if self.at is None:
            if not has_whole_log(self.record, reached, position, segment_bytes):
                raise self.failure(
                    data, f"its log has a gap or is damaged; the last time before that is {utc(reached)}"
                )
        elif (window := clock.window_of(self.record.spans, self.at)).would_pass_end and position > window.end:
            raise RuntimeError("the primary's clock went back just then; name a time that is half a minute earlier")
        elif stop := re.search(r"stopping before .* time (\S+ [\d:]+)", self.log()):
            # The spans lack a jump that no guard has seen, and the archives of 0.5.0 have none.
            stop_time = datetime.datetime.fromisoformat(f"{stop[1]}Z").timestamp()
            files = LogFiles(data / "pg_wal", self.record.timeline, segment_bytes)
            later = commit_times(self.repository, programs, files, position, self.record.next_segment)
            is_future = stop_time > time.time() + CLOCKS_DIFFER_SECONDS_MAX
            if is_future or clock.was_ahead(later, stop_time, self.at - reached):
                wrong = f"the primary's clock was wrong after {utc(reached)}"
                raise RuntimeError(f"{wrong}; name that time, one after the next full copy, or now")

    @contextlib.contextmanager
    def server(self, programs: Path, data: Path) -> Iterator[str]:
        """Yields the folder of its socket. With a time, PostgreSQL fails unless it finds a later commit."""
        # A socket's path must be short.
        with tempfile.TemporaryDirectory(dir="/tmp") as sockets, self.log_file.open("w") as output:
            configuration = CONFIGURATION.format(sockets=sockets, timeline=self.record.timeline or "latest")
            if self.at is not None:
                target = datetime.datetime.fromtimestamp(self.at, datetime.UTC).isoformat(" ")
                configuration += f"recovery_target_time = '{target}'\n"
            files = {
                "postgresql.conf": configuration,
                "postgresql.auto.conf": "",
                "pg_hba.conf": "local all all trust\n",
            }
            for name, text in files.items():
                (data / name).write_text(text)
            command = ["setpriv", "--pdeathsig=QUIT", str(programs / "postgres"), "-D", str(data)]
            variables = {"PATH": os.environ["PATH"], **self.repository.environment(), "PGBACKREST_PG1_PATH": str(data)}
            with subprocess.Popen(
                command, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            ) as server:
                try:
                    end = time.monotonic() + LONG_CALL_SECONDS
                    while subprocess.run(
                        [programs / "pg_isready", "-q", "-h", sockets], env={}, check=False
                    ).returncode:
                        if server.poll() is not None or time.monotonic() > end:
                            raise self.failure(data, failure_in(self.log()))
                        require_room(data, 0)
                        time.sleep(0.5)
                    yield sockets
                finally:
                    server.send_signal(signal.SIGQUIT)
