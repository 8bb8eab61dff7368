"""Starts a failover if the primary's disk is full, and that of the synchronous standby is not.

PostgreSQL would refuse writes, but run on as long as it can reuse its log files. The guard stops it, and Patroni hands
over as after any crash.
"""

from __future__ import annotations

import os
import signal
from urllib.parse import urlsplit

from .calls import Patroni
from .duty import Duty, say
from .failover import is_postgres_of

FULL_BYTES = 4 << 20  # two log files
ROOMY_BYTES = 64 << 20


class FullDisk(Duty):
    every_seconds = 0.5

    def look(self) -> None:
        node = self.node
        if not node.database.exists() or node.free_bytes() >= FULL_BYTES or not node.patroni.is_primary():
            return
        standby = node.member("sync_standby")
        # patroni_node.py adds the free bytes to Patroni's answer.
        report = Patroni(urlsplit(standby["api_url"]).netloc).get("/patroni") if standby else {}
        if standby is None or report.get("free_bytes", 0) < ROOMY_BYTES:
            return  # No other node could do better, and reads still work.
        postmaster = int((node.database / "postmaster.pid").read_text().partition("\n")[0])
        if is_postgres_of(node, postmaster):
            os.kill(postmaster, signal.SIGQUIT)  # A clean stop would need room for a checkpoint.
            say(f"the disk of {node.name} is full; stopped PostgreSQL, so that {standby['name']} takes over")
