"""Reserves the spare standby for a dump, which then needs no snapshot on the primary (docs/design/backups.md).

The standby's replay waits for the dump. guard/held_replay.py allows that while the backup's idle session exists. That
session ends with this process, because its input is a pipe from here.
"""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator, Mapping

from cluster.dumps import Server
from cluster.guard.held_replay import BACKUP, WATCHER
from cluster.redundancy import Risk
from cluster.waiting import TimedOut, until

WAIT_SECONDS = 60
SPARE = """SELECT application_name FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'async'
           AND EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync')"""
BUSY = "its replay waits for a backup, so a failover takes longer"
FAILURES = (RuntimeError, subprocess.TimeoutExpired, TimedOut)


class Unavailable(Exception):
    """The standby cannot serve the dump. The text says why."""


def names(primary: Server) -> list[str]:
    """Returns the standbys for which no commit waits."""
    return primary.sql(SPARE).splitlines()


def holds(server: Server, condition: str) -> bool:
    return server.sql(f"SELECT {condition}").strip() == "t"


def has_session(name: str) -> str:
    return f"EXISTS (SELECT FROM pg_stat_activity WHERE application_name = '{name}')"


def risks(nodes: Mapping[str, Server]) -> list[Risk]:
    """This is for the status, whose other checks report a node that does not answer."""
    found = []
    for name, node in nodes.items():
        with contextlib.suppress(*FAILURES):
            if holds(node, has_session(BACKUP)):
                found.append(Risk("note", name, BUSY, "This ends with the backup", is_by_design=True))
    return found


class Session:
    """It runs a script in psql, and stays connected until `end`."""

    def __init__(self, server: Server, script: str, database: str = "postgres") -> None:
        command, environment = server.psql(database)
        quiet = subprocess.DEVNULL
        self.psql = subprocess.Popen(
            command, env=environment, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet, text=True
        )
        with contextlib.suppress(BrokenPipeError):
            print(script, file=self.psql.stdin, flush=True)

    def end(self) -> bool:
        """Returns whether the session has lasted until now."""
        with self.psql:
            try:
                self.psql.communicate("SELECT 1;\n", WAIT_SECONDS)
            except subprocess.TimeoutExpired:
                self.psql.kill()
        return self.psql.returncode == 0


def prepare(standby: Server, position: str) -> None:
    ready = f"pg_last_wal_replay_lsn() >= '{position}' AND {has_session(BACKUP)}"
    try:
        if not holds(standby, "current_setting('max_standby_streaming_delay') = '-1'"):
            raise Unavailable("its max_standby_streaming_delay is not -1, as before an upgrade")
        until(lambda: holds(standby, has_session(WATCHER)), 5, "a guard of this release", every=0.5)
        until(lambda: holds(standby, ready), WAIT_SECONDS, "catching up", every=0.2)
    except FAILURES as error:
        raise Unavailable(str(error).partition("\n")[0]) from None


@contextlib.contextmanager
def reserved(standby: Server, position: str) -> Iterator[None]:
    """In the block, the standby has all commits up to this position of the log. It raises Unavailable if that cannot
    be arranged, or if the block fails because the standby has ended the backup."""
    session = Session(standby, f"SET idle_session_timeout = 0; SET application_name = '{BACKUP}';")
    try:
        prepare(standby, position)
        yield
    except BaseException as error:
        if (not session.end() or "conflict with recovery" in str(error)) and isinstance(error, RuntimeError):
            raise Unavailable("it has ended the dump, and its log says why") from None
        raise
    session.end()
