"""Gives up the lease of a primary whose container has ended, and its own guard with it.

Each container holds a lock on a file that all three share (deploy/postgres/start-node.sh). A node that is slow, paused
or cut off still holds it, and keeps its lease. A node that starts waits for the lock, so it cannot renew the lease
between this guard's look and its call.
"""

from __future__ import annotations

import contextlib
import fcntl
from pathlib import Path

from .calls import Etcd
from .duty import Duty, say
from .failover import ETCD_SECONDS
from .node import LEADER_KEY, Node

# Since the last renewal of the lease. The lock is freed a moment before the container's last process ends, and a
# primary answers strong reads for some seconds without asking etcd again (read_lease.py).
SILENT_SECONDS_MIN = 7


def release_if_silent(etcd: Etcd, name: str) -> None:
    leader = etcd.read(LEADER_KEY, ETCD_SECONDS)
    if leader is None or leader[0] != name:
        return
    lease = etcd.ask("lease/timetolive", {"ID": leader[1]}, ETCD_SECONDS)
    # etcd rounds the remaining time down, and leaves out zeros.
    if int(lease.get("grantedTTL", 0)) - int(lease.get("TTL", 0)) - 1 >= SILENT_SECONDS_MIN:
        etcd.ask("lease/revoke", {"ID": leader[1]}, ETCD_SECONDS)
        say(f"the container of {name} has ended; gave up its lease as the primary")


class EndedContainer(Duty):
    every_seconds = 0.5

    def __init__(self, node: Node, locks: Path) -> None:
        super().__init__(node)
        self.locks = locks
        # Some file systems do not share locks between containers. So a free lock counts only if it was seen held.
        self.seen_held: set[str] = set()

    def look(self) -> None:
        for file in self.locks.iterdir():
            if file.name == self.node.name:
                continue
            with file.open("rb") as lock:
                try:
                    fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except BlockingIOError:
                    self.seen_held.add(file.name)
                    continue
                if file.name in self.seen_held:
                    self.release(file.name)

    def release(self, name: str) -> None:
        """Asks the nodes of etcd until one answers."""
        for etcd in self.node.other_etcd:
            with contextlib.suppress(OSError):
                return release_if_silent(etcd, name)
        release_if_silent(self.node.own_etcd, name)
