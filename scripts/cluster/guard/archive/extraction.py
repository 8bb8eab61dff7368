"""Dumps a past state of the archive. A temporary PostgreSQL replays the log, and the archive is only read."""

from __future__ import annotations

import contextlib
import datetime
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from . import records
from .records import Record, utc
from .repository import LONG_CALL_SECONDS, Copy, Repository, run

COPIES_TRIED_MAX = 3
# The temporary server may share its disk with a primary.
FREE_BYTES_MIN = 1 << 30
CONFIGURATION = """listen_addresses = ''
unix_socket_directories = '{sockets}'
hot_standby = off
fsync = off
max_wal_size = 256MB
autovacuum = off
log_timezone = UTC
timezone = UTC
restore_command = 'pgbackrest --no-config --archive-async --process-max=4 archive-get %f "%p"'
recovery_target_time = '{time}'
recovery_target_timeline = '{timeline}'
recovery_target_action = promote
"""


def tell(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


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
        wanted = record.until if at is None else at
        before = [copy for copy in reversed(copies) if copy.time <= wanted]
        if before and wanted <= (record.until or wanted):
            return system, wanted, before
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


@contextlib.contextmanager
def replayed(repository: Repository, programs: Path, data: Path, at: float, timeline: int) -> Iterator[str]:
    """Yields the folder of the server's socket. PostgreSQL fails unless it finds a commit after that time."""
    log = repository.scratch / "postgres.log"
    # A socket's path must be short.
    with tempfile.TemporaryDirectory(dir="/tmp") as sockets, log.open("w") as output:
        target = datetime.datetime.fromtimestamp(at, datetime.UTC).isoformat(" ")
        files = {
            "postgresql.conf": CONFIGURATION.format(sockets=sockets, time=target, timeline=timeline or "latest"),
            "postgresql.auto.conf": "",
            "pg_hba.conf": "local all all trust\n",
        }
        for name, text in files.items():
            (data / name).write_text(text)
        command = ["setpriv", "--pdeathsig=QUIT", str(programs / "postgres"), "-D", str(data)]
        variables = {"PATH": os.environ["PATH"], **repository.environment(), "PGBACKREST_PG1_PATH": str(data)}
        with subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as server:
            try:
                end = time.monotonic() + LONG_CALL_SECONDS
                while subprocess.run([programs / "pg_isready", "-q", "-h", sockets], env={}, check=False).returncode:
                    if server.poll() is not None or time.monotonic() > end:
                        raise OSError(failure_in(log.read_text(errors="replace")))
                    require_room(data, 0)
                    time.sleep(0.5)
                yield sockets
            finally:
                server.send_signal(signal.SIGQUIT)


def dump_from(repository: Repository, copy: Copy, at: float, timeline: int, programs: Path, file: Path) -> None:
    data = repository.scratch / copy.label
    require_room(repository.scratch, 2 * copy.data_bytes)
    tell(f"Reading the full copy of {utc(copy.time)}, and the log up to {utc(at)} …")
    try:
        options = f"--set={copy.label}", f"--pg1-path={data}", "--process-max=4"
        repository.call("restore", *options, seconds=LONG_CALL_SECONDS)
        major = (data / "PG_VERSION").read_text().strip()
        if (of_debian := Path(f"/usr/lib/postgresql/{major}/bin")).joinpath("postgres").exists():
            programs = of_debian
        with replayed(repository, programs, data, at, timeline) as sockets:
            dump = [str(programs / "pg_dump"), "--format=custom", "--file", str(file), "-h", sockets, "-U", "armazem"]
            run(dump, {}, seconds=LONG_CALL_SECONDS)
    finally:
        shutil.rmtree(data, ignore_errors=True)


def dump(repository: Repository, clusters: dict[str, Record], at: float | None, programs: Path, file: Path) -> float:
    """Returns the time of the state. An older copy stands in for one that is damaged."""
    system, wanted, copies = choose(repository, clusters, at)
    errors = []
    for copy in copies[:COPIES_TRIED_MAX]:
        try:
            dump_from(repository.of(system), copy, wanted, clusters[system].timeline, programs, file)
        except OSError as error:
            errors.append(error)
        else:
            return wanted
    raise errors[0]
