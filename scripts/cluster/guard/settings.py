"""Gives a cluster of an earlier version the settings that patroni.yml.in has gained since.

Patroni copies that file's settings to etcd only when it founds a cluster. A value that the operator has set stays.
"""

from __future__ import annotations

from typing import Any

from .calls import Patroni
from .duty import Duty, say

# patroni.yml.in has the same values, and the reasons.
OF_PATRONI = {"primary_start_timeout": 0, "maximum_lag_on_failover": 1 << 62}
OF_POSTGRES = {"wal_keep_size": "512MB", "max_slot_wal_keep_size": "2GB", "max_standby_streaming_delay": -1}


def add_missing(patroni: Patroni) -> dict[str, Any]:
    """Returns what it has added."""
    config = patroni.get("/config")
    names = {name.replace("master_", "primary_") for name in config}  # Patroni accepts both.
    missing: dict[str, Any] = {name: value for name, value in OF_PATRONI.items() if name not in names}
    parameters = config.get("postgresql", {}).get("parameters", {})
    if of_postgres := {name: value for name, value in OF_POSTGRES.items() if name not in parameters}:
        missing["postgresql"] = {"parameters": of_postgres}
    if missing:
        patroni.change("PATCH", "/config", missing)
    return missing


class NewSettings(Duty):
    """Acts once after each start of the node."""

    every_seconds = 2
    is_done = False

    def look(self) -> None:
        if self.is_done or not self.node.member("leader"):
            return
        if added := add_missing(self.node.patroni):
            say(f"added to Patroni's settings: {added}")
        self.is_done = True
