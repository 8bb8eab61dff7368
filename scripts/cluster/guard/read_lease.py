"""Tells the APIs until when this node is certainly the primary, so that they may read from it (docs/design/tiers.md).

The statement is the name of the guard's session, which every user of the database can see. So it needs no commit,
which would wait for a standby. src/adapters/postgres/primary_check.cc reads it. Without a statement, an API asks a
standby instead.
"""

from __future__ import annotations

import contextlib

from .duty import Duty
from .node import LEADER_KEY, Node

LEASE_SECONDS_MAX = 5
# etcd gives the time that is left in whole seconds, and by another clock.
MARGIN_SECONDS = 2
# This is short, because Patroni may get the key back.
LOST_SECONDS = 1.5
ETCD_SECONDS = 1

STATE = "SELECT pg_is_in_recovery(), (extract(epoch FROM clock_timestamp()) * 1000)::bigint"


def session_name(now_ms: int, seconds_left: int) -> str:
    """`now_ms` is PostgreSQL's time before etcd was asked. `seconds_left` is 0 if the node does not hold the key."""
    seconds = min(seconds_left - MARGIN_SECONDS, LEASE_SECONDS_MAX)
    if seconds <= 0:
        return f"armazem lease lost {now_ms + int(LOST_SECONDS * 1000)}"
    return f"armazem lease held {now_ms + seconds * 1000}"


class ReadLease(Duty):
    every_seconds = 0.5

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.session = node.session()
        self.etcd = [node.own_etcd, *node.other_etcd]

    def look(self) -> None:
        ((is_standby, now_ms),) = self.session.rows(STATE)
        if is_standby:
            return
        seconds_left = self.seconds_left()
        if seconds_left is not None:
            self.session.rows(f"SELECT set_config('application_name', '{session_name(now_ms, seconds_left)}', false)")

    def seconds_left(self) -> int | None:
        """For how long no other node can get the leader key. None if no node of etcd answers."""
        for _ in range(len(self.etcd)):
            with contextlib.suppress(OSError):
                # This read is linearizable, so a node of etcd that is cut off gives no answer.
                leader = self.etcd[0].read(LEADER_KEY, ETCD_SECONDS)
                if leader is None or leader[0] != self.node.name:
                    return 0
                return int(self.etcd[0].ask("lease/timetolive", {"ID": leader[1]}, ETCD_SECONDS).get("TTL", 0))
            self.etcd.append(self.etcd.pop(0))
        return None
