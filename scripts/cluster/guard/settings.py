"""Brings Patroni's shared settings to those of patroni.yml, which Patroni reads only when it founds a cluster.

The settings also record the defaults that were last given. A value that differs from that record is the operator's,
and stays. So does the absence of one.
"""

from __future__ import annotations

import json
from typing import Any

from .calls import Patroni
from .duty import Duty, say

Values = dict[str, Any]
# Patroni keeps a setting that it does not know.
RECORD = "armazem_defaults"


def defaults_in(patroni_yml: str) -> Values:
    import yaml  # noqa: PLC0415 (It comes with Patroni, which the host of containers does not have.)

    return dict(yaml.safe_load(patroni_yml)["bootstrap"]["dcs"])


def changes(present: Values, earlier: Values, wanted: Values) -> Values:
    """Returns a patch for Patroni, in which None removes a setting."""
    present = {name.replace("master_", "primary_"): value for name, value in present.items()}  # Patroni accepts both.
    patch: Values = {}
    for name in wanted | earlier:
        has, had, wants = present.get(name), earlier.get(name), wanted.get(name)
        if isinstance(has, dict):
            if inner := changes(has, had or {}, wants or {}):
                patch[name] = inner
        elif has != wants and has == had:
            patch[name] = wants
    return patch


def outdated(config: Values, defaults: Values) -> Values:
    return changes(config, json.loads(config.get(RECORD, "{}")), defaults)


def update(patroni: Patroni, defaults: Values) -> Values:
    """Returns what it has changed."""
    config, record = patroni.get("/config"), json.dumps(defaults, sort_keys=True)
    patch = outdated(config, defaults)
    if patch or config.get(RECORD) != record:
        patroni.change("PATCH", "/config", patch | {RECORD: record})
    return patch


class NewSettings(Duty):
    """It acts once after each start of a container. Elsewhere, the start scripts can reach Patroni themselves."""

    every_seconds = 2
    is_done = False

    def look(self) -> None:
        if self.is_done or not self.node.member("leader"):
            return
        if changed := update(self.node.patroni, defaults_in(self.node.config_text)):
            say(f"changed Patroni's settings: {changed}")
        self.is_done = True
