"""Rebuilds a standby that needs a part of the log which the primary no longer has. It could never catch up.

Patroni removes the node's data before it copies the primary's. So the guard asks for that only if all of this holds:

- The primary takes writes, has the same database, is ahead, and lacks the file that this node has been waiting for.
- This node is neither the primary nor the synchronous standby.
- Patroni is not paused. In a pause, the operator decides.
- No part of the data is behind a symbolic link. Patroni would remove the link, or all that it points to.
- A synchronous standby streams, so two complete copies remain. Otherwise, the guard keeps the old files until this node
  streams again.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path

from . import wal
from .duty import Duty, say
from .node import Node
from .session import Session

OWN_STATE = """SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
                      pg_last_wal_receive_lsn()::text, pg_last_wal_replay_lsn()::text"""
# A standby refuses pg_current_wal_lsn().
PRIMARY_STATE = """SELECT system_identifier, pg_current_wal_lsn()::text, ARRAY(SELECT name FROM pg_ls_waldir())
                   FROM pg_control_system()"""
STREAMING = "SELECT application_name, sync_state FROM pg_stat_replication WHERE state = 'streaming'"
DATA_BYTES = "SELECT sum(pg_database_size(oid)) FROM pg_database"


def links_in(database: Path) -> list[Path]:
    return [path for path in (database, *database.iterdir(), *database.glob("pg_tblspc/*")) if path.is_symlink()]


class Rebuild(Duty):
    every_seconds = 2

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.own = node.session()
        self.kept = node.database.with_name(f"{node.database.name}.before-rebuild")
        self.awaited: int | None = None

    def look(self) -> None:
        if self.kept.exists():
            self.remove_kept_files()
        before, self.awaited = self.awaited, self.awaited_segment()
        if self.awaited is None or self.awaited != before:
            return
        leader = self.node.member("leader")
        if leader is None or leader["name"] == self.node.name:
            return
        with contextlib.closing(self.node.session(f"{leader['host']}:{leader['port']}")) as primary:
            if self.is_gone(self.awaited, primary):
                self.rebuild(primary)

    def awaited_segment(self) -> int | None:
        """None unless this is a standby that waits for the log."""
        node = self.node
        try:
            ((is_well, received, replayed),) = self.own.rows(OWN_STATE)
        except OSError:
            if node.patroni.get("/patroni")["state"] != "starting" or not (node.database / "standby.signal").exists():
                return None
            return wal.first_missing_segment(node.database, wal.Control(node.programs, node.database))
        if is_well or received is None:  # It asks the primary only when it has replayed its own files.
            return None
        needed = max(wal.position(received), wal.position(replayed))
        return needed // wal.Control(node.programs, node.database).segment_bytes

    def is_gone(self, segment: int, primary: Session) -> bool:
        control = wal.Control(self.node.programs, self.node.database)
        ((system, current, names),) = primary.rows(PRIMARY_STATE)
        if system != control.system:
            raise RuntimeError("the primary has another database than this node, which therefore keeps its data")
        there = {wal.segment_of_name(name, control.segment_bytes) for name in names if wal.SEGMENT_NAME.fullmatch(name)}
        return segment not in there and segment < wal.position(current) // control.segment_bytes

    def rebuild(self, primary: Session) -> None:
        node = self.node
        if obstacle := self.obstacle():
            raise RuntimeError(f"{node.name} cannot catch up, and is not rebuilt: {obstacle}")
        if not any(name != node.name and state == "sync" for name, state in primary.rows(STREAMING)):
            self.keep_files(primary.rows(DATA_BYTES)[0][0])
        node.patroni.change("POST", "/reinitialize", {"force": True})  # It may be waiting for the node to start.
        self.awaited = None
        say(f"the primary no longer has the log that {node.name} needs; copying the primary's data")

    def obstacle(self) -> str | None:
        node = self.node
        cluster = node.patroni.get("/cluster")
        if cluster.get("pause"):
            return "Patroni is paused. Run 'patronictl resume'."
        if any(each["name"] == node.name and each["role"] != "replica" for each in cluster["members"]):
            return "Patroni still counts on its data."
        if links := links_in(node.database):
            return f"{links[0]} is a symbolic link. Stop the node, move its data away, and start it."
        return None

    def keep_files(self, needed_bytes: int) -> None:
        """Hard links take no time, and a standby without a log changes no file."""
        node = self.node
        if self.kept.exists():
            shutil.rmtree(self.kept)  # The node's present data is newer.
        if node.free_bytes() < needed_bytes or node.database.is_mount():
            raise RuntimeError(
                f"{node.name} cannot catch up, and is not rebuilt: there is no other standby, and no room beside "
                f"{node.database} to keep the old files. Start the other standby, or free {needed_bytes} bytes."
            )
        shutil.copytree(node.database, self.kept, symlinks=True, copy_function=os.link)
        say(f"there is no other standby; the old data stays in {self.kept} until {node.name} has caught up")

    def remove_kept_files(self) -> None:
        leader = self.node.member("leader")
        if leader is None:
            return
        with contextlib.closing(self.node.session(f"{leader['host']}:{leader['port']}")) as primary:
            streaming = [name for name, _ in primary.rows(STREAMING)]
        if self.node.name in streaming or (leader["name"] == self.node.name and streaming):
            shutil.rmtree(self.kept)
            say(f"{self.node.name} has caught up; removed {self.kept}")
