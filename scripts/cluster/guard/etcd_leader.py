"""Keeps etcd's leader off the primary's machine.

If one machine takes both with it, etcd must first elect a leader, which then starts every lease anew. The failover
would take that much longer.
"""

from __future__ import annotations

import contextlib

from .duty import Duty, say

STATUS_SECONDS = 1


class EtcdLeader(Duty):
    def look(self) -> None:
        node = self.node
        own = node.own_etcd.ask("maintenance/status", {})
        if own.get("leader") != own["header"]["member_id"] or not node.patroni.is_primary():
            return
        # etcd takes no write during a handover, so the successor must be running and up to date.
        for other in node.other_etcd:
            status = None
            with contextlib.suppress(OSError):
                status = other.ask("maintenance/status", {}, STATUS_SECONDS)
            if status and status.get("leader") == own["leader"] and int(status["raftIndex"]) >= int(own["raftIndex"]):
                node.own_etcd.ask("maintenance/transfer-leadership", {"targetID": status["header"]["member_id"]})
                say(f"{node.name} is the primary; moved etcd's leader to {other.address}")
                return
