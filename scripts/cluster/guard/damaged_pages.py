"""Remembers that this node has read a damaged page, and gives the primary's role to a standby that has not.

All writes may need that page, or the expiry of all keys. A crash resets PostgreSQL's count, so the guard keeps a mark
until the node is rebuilt. The name of its session tells the other guards, the status and the doctor.
"""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .duty import Duty, say
from .hanging_disk import SAYS, SOUND

if TYPE_CHECKING:
    from .node import Node

DAMAGED, WHOLE = "armazem pages damaged", "armazem pages whole"
HAS_FAILURES = "EXISTS (SELECT FROM pg_stat_database WHERE checksum_failures > 0)"
CONNECTED = "SELECT application_name FROM pg_stat_replication"
BETWEEN_SWITCHOVERS_SECONDS = 60


def mark_of(database: Path) -> Path:
    """It lies outside the data, which Patroni copies between nodes. A rebuild changes its name, but pg_rewind, which
    leaves most pages as they are, does not."""
    return database.with_name(f"damaged-{(database / 'PG_VERSION').stat().st_mtime_ns}")


class DamagedPages(Duty):
    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.session = node.session()
        self.next_switchover = 0.0

    def look(self) -> None:
        mark = mark_of(self.node.database)
        ((is_standby, has_failures),) = self.session.rows(f"SELECT pg_is_in_recovery(), {HAS_FAILURES}")
        is_damaged = has_failures or mark.exists()
        self.session.rows("SELECT set_config('application_name', %s, false)", DAMAGED if is_damaged else WHOLE)
        if has_failures and not mark.exists():
            mark.touch(0o600)
            say(f"{self.node.name} has read a damaged page; rebuild it: docs/cluster/disks.md")
        if is_damaged and not is_standby and time.monotonic() > self.next_switchover:
            self.switch_over()

    def switch_over(self) -> None:
        standby = self.node.successor()
        if standby is None or not self.says(standby, WHOLE):
            return
        # The primary's shutdown waits for every connected standby, and no write succeeds meanwhile.
        connected = {standby["name"], *(name for (name,) in self.session.rows(CONNECTED))}
        members = self.node.patroni.get("/cluster")["members"]
        if not all(self.says(member, SOUND) for member in members if member["name"] in connected):
            return
        self.next_switchover = time.monotonic() + BETWEEN_SWITCHOVERS_SECONDS
        say(f"{self.node.name} has damaged pages; asking {standby['name']} to take over")
        with contextlib.suppress(TimeoutError):  # Patroni answers only when it is done.
            self.node.patroni.change("POST", "/switchover", {"leader": self.node.name, "candidate": standby["name"]})

    def says(self, member: dict[str, Any], words: str) -> bool:
        with contextlib.closing(self.node.session(f"{member['host']}:{member['port']}")) as session:
            return bool(session.rows(SAYS, words))
