"""What the status says of PostgreSQL's data checksums, and of the damage that they have found."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from cluster.dumps import Server
from cluster.guard.damaged_pages import DAMAGED, HAS_FAILURES
from cluster.redundancy import Risk
from cluster.spare_standby import FAILURES, has_session

GUIDE = "docs/cluster/disks.md"
ARE_ON = "current_setting('data_checksums') = 'on'"
STATE = f"SELECT {ARE_ON}, {HAS_FAILURES} OR {has_session(DAMAGED)}"


def risks(nodes: Mapping[str, Server]) -> list[Risk]:
    """The doctor may see only the primary. Other checks report a node that does not answer."""
    found = []
    for name, node in nodes.items():
        with contextlib.suppress(*FAILURES):
            are_on, is_damaged = (word == "t" for word in node.sql(STATE).strip().split("|"))
            if is_damaged:
                found.append(Risk("degraded", name, "it has read damaged pages", f"Rebuild it: {GUIDE}"))
            if not are_on:
                found.append(Risk("note", name, "it has no checksums", f"Turn them on: {GUIDE}", is_by_design=True))
    return found
