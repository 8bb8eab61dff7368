"""Starts a failover if the primary's disk hangs while its standby's is sound (docs/design/running-a-cluster.md).

Patroni does not test the disk, and would renew its lease for ever. Each guard syncs a small file every second. A guard
whose syncs are fast says so in the name of its session, because that needs no disk.
"""

from __future__ import annotations

import contextlib
import errno
import os
import signal
import threading
from typing import TYPE_CHECKING

from .duty import Duty, say

if TYPE_CHECKING:
    from .node import Node

# Times are counted in looks, one a second. So a pause of the whole machine is not taken for a hanging disk.
HANGING_LOOKS = 10
# If the load is what stalls the disks, each successor stalls too. So a new primary has more time.
NEW_PRIMARY_LOOKS, NEW_PRIMARY_HANGING_LOOKS = 600, 25
# A disk is sound after so many fast syncs in a row. After a stall of all disks, the primary's has that time to return.
SOUND_LOOKS = 10
SOUND, UNSOUND = "armazem disk sound", "armazem disk slow"

REPORT = "SELECT pg_is_in_recovery(), set_config('application_name', %s, false)"
SAYS = """SELECT 1 FROM pg_stat_activity WHERE application_name = %s AND usename = current_user
          AND state_change > clock_timestamp() - INTERVAL '3 seconds'"""


class DiskHistory:
    """It judges the syncs of one node, and does no I/O."""

    def __init__(self) -> None:
        self.waited = 0
        self.fast = 0
        self.since_standby = NEW_PRIMARY_LOOKS

    def note(self, has_ended: bool, has_succeeded: bool) -> None:
        self.waited = 0 if has_ended else self.waited + 1
        self.fast = self.fast + 1 if has_succeeded else 0
        self.since_standby += 1

    def is_sound(self) -> bool:
        return self.fast >= SOUND_LOOKS

    def hangs(self) -> bool:
        return self.waited >= (NEW_PRIMARY_HANGING_LOOKS if self.since_standby < NEW_PRIMARY_LOOKS else HANGING_LOOKS)


class Sync(threading.Thread):
    """It writes to the disk once, and may never end."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.file = node.database.with_name("disk-probe")
        self.error: OSError | None = None
        self.has_succeeded = False
        self.start()

    def run(self) -> None:
        # The file keeps its block, so a full disk does not fail this.
        try:
            with open(os.open(self.file, os.O_WRONLY | os.O_CREAT, 0o600), "wb", 0) as file:
                file.write(b"The guard tests the disk with this file.\n")
                os.fdatasync(file.fileno())
            self.has_succeeded = True
        except OSError as error:
            self.error = error

    def is_stuck(self) -> bool:
        """A disk that fails every write is no better than one that hangs."""
        return self.is_alive() or (self.error is not None and self.error.errno in (errno.EIO, errno.EROFS))


class HangingDisk(Duty):
    def __init__(self, node: Node, patroni_pid: int) -> None:
        super().__init__(node)
        self.patroni_pid = patroni_pid
        self.session = node.session()
        self.history = DiskHistory()
        self.sync = Sync(node)

    def look(self) -> None:
        sync = self.sync
        has_ended = not sync.is_alive()
        self.history.note(not sync.is_stuck(), sync.has_succeeded)
        if has_ended:
            self.sync = Sync(self.node)
        # A complaint would block this thread if the log is on the same disk. The other duties report such errors.
        with contextlib.suppress(OSError):
            if self.history.hangs():
                self.give_way()
            elif has_ended:
                self.report()
        if sync.error:
            raise OSError(f"the test of the disk fails: {sync.error}")

    def report(self) -> None:
        ((is_standby, _),) = self.session.rows(REPORT, SOUND if self.history.is_sound() else UNSOUND)
        if is_standby:
            self.history.since_standby = 0

    def give_way(self) -> None:
        standby = self.node.successor()
        if standby is None:
            return
        with contextlib.closing(self.node.session(f"{standby['host']}:{standby['port']}")) as successor:
            if not successor.rows(SAYS, SOUND) or not self.sync.is_stuck():
                return
        os.kill(self.patroni_pid, signal.SIGKILL)  # A clean stop would need the disk. failover.py does the rest.
        say(f"the disk of {self.node.name} hangs or fails; ended the node, so that {standby['name']} takes over")
