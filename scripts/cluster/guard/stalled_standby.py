"""Disconnects a synchronous standby that confirms nothing while the other one has all of the log. Patroni then chooses
the other one (docs/design/running-a-cluster.md)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .duty import Duty, say
from .hanging_disk import Sync

if TYPE_CHECKING:
    from .node import Node

STALLED_LOOKS = 8

# It returns the standby that commits wait for, if it is behind, and whether the other one has this position.
BEHIND = """SELECT pid, application_name, flush_lsn::text, pg_current_wal_flush_lsn()::text,
                   EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND sync_state <> 'sync'
                           AND application_name ~ '^postgres-[0-9]+$' AND flush_lsn >= %s::pg_lsn)
            FROM pg_stat_replication WHERE sync_state = 'sync'
            AND CASE WHEN NOT pg_is_in_recovery() THEN flush_lsn < pg_current_wal_flush_lsn() END"""
DISCONNECT = "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE pid = %s AND flush_lsn = %s::pg_lsn"


class StalledStandby(Duty):
    every_seconds = 0.5

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.session = node.session()
        self.end_of_log: str | None = None
        self.confirmed: tuple[int, str] | None = None
        self.looks = 0

    def look(self) -> None:
        behind = self.session.rows(BEHIND, self.end_of_log)
        if not behind:
            return
        pid, name, position, self.end_of_log, has_successor = behind[0]
        self.looks = self.looks + 1 if self.confirmed == (pid, position) else 0
        self.confirmed = pid, position
        if self.looks < STALLED_LOOKS or not has_successor:
            return
        # While this node's disk hangs, the standby must stay, because no other may take over.
        Sync(self.node).join()
        # A sender with a full socket needs a second signal, which the next look gives.
        if self.session.rows(DISCONNECT, pid, position):
            say(f"{name} confirms no commits; disconnected it, so that the other standby takes its place")
