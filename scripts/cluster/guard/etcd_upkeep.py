"""Keeps etcd below its quota. At the quota, it raises the alarm NOSPACE and takes no write, so no failover works.

See https://etcd.io/docs/v3.5/op-guide/maintenance.
"""

from __future__ import annotations

from typing import Any

from .calls import Etcd
from .duty import Duty, say

# About ten minutes of Patroni's writes. A node of Patroni that is further behind reads all keys again.
REVISIONS_KEPT = 1000
# A node does not answer while it is defragmented, so that must be worth it.
UNUSED_BYTES_MAX = 16 << 20
UPKEEP_SECONDS = 120


def space_alarms(etcd: Etcd) -> list[dict[str, Any]]:
    alarms = etcd.ask("maintenance/alarm", {"action": "GET"}).get("alarms", [])
    return [alarm for alarm in alarms if alarm.get("alarm") == "NOSPACE"]


def compact(etcd: Etcd, revision: int) -> None:
    try:
        etcd.ask("kv/compaction", {"revision": revision, "physical": True}, UPKEEP_SECONDS)
    except OSError as error:
        if "has been compacted" not in str(error):
            raise


def keep_up(etcd: Etcd, always_shrink: bool = False) -> bool:
    """Compacts the history, shrinks this node's file, and clears the alarm. True if there was one."""
    alarms = space_alarms(etcd)
    revision = int(etcd.ask("maintenance/status", {})["header"]["revision"]) - (0 if alarms else REVISIONS_KEPT)
    if revision > 0:
        compact(etcd, revision)
    status = etcd.ask("maintenance/status", {})
    if always_shrink or alarms or int(status["dbSize"]) - int(status["dbSizeInUse"]) > UNUSED_BYTES_MAX:
        etcd.ask("maintenance/defragment", {}, UPKEEP_SECONDS)
    for alarm in alarms:  # A node that is still too large raises its alarm again.
        etcd.ask("maintenance/alarm", {**alarm, "action": "DEACTIVATE"})
    return bool(alarms)


class EtcdUpkeep(Duty):
    every_seconds = 20

    def look(self) -> None:
        if keep_up(self.node.own_etcd):
            say("etcd had reached its quota; compacted it and cleared the alarm")
