"""PostgreSQL's data checksums: what the status says of them, and turning them on in a cluster that has none.

pg_rewind copies the primary's control file, but only some of its pages. On a node without checksums, all other pages
would then count as damaged. So Patroni may not rewind while the nodes differ, and copies a former primary anew instead.
"""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from cluster.component import base_environment
from cluster.dumps import Server
from cluster.guard.calls import Patroni
from cluster.guard.damaged_pages import DAMAGED, HAS_FAILURES
from cluster.patroni import PatroniTier
from cluster.postgres import Postgres, PostgresTier
from cluster.redundancy import Risk
from cluster.spare_standby import FAILURES, has_session, holds
from cluster.waiting import TimedOut, until_well

if TYPE_CHECKING:
    from cluster.cluster import Cluster

GUIDE = "docs/cluster/disks.md"
ARE_ON = "current_setting('data_checksums') = 'on'"
STATE = f"SELECT {ARE_ON}, {HAS_FAILURES} OR {has_session(DAMAGED)}"
# Patroni's settings keep the earlier use_pg_rewind under this name, because another machine may have to restore it.
EARLIER_REWIND = "armazem_earlier_rewind"
CONVERSION_SECONDS_MAX = 24 * 3600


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


def convert(node: Postgres) -> None:
    """The node is stopped. pg_checksums changes the control file last, so an interruption does no harm."""
    done = subprocess.run(
        node.as_user([node.program("pg_checksums"), "--enable", "--pgdata", str(node.database)]),
        cwd="/",
        env=base_environment(),
        capture_output=True,
        text=True,
        timeout=CONVERSION_SECONDS_MAX,
        check=False,
    )
    if done.returncode:
        raise RuntimeError(f"{node.name} still has no checksums: {done.stderr.strip()}")


def forbid_rewind(patroni: Patroni) -> None:
    if earlier := patroni.get("/config").get("postgresql", {}).get("use_pg_rewind"):
        patroni.change("PATCH", "/config", {"postgresql": {"use_pg_rewind": False}, EARLIER_REWIND: earlier})


def restore_rewind(patroni: Patroni) -> None:
    if earlier := patroni.get("/config").get(EARLIER_REWIND):
        patroni.change("PATCH", "/config", {"postgresql": {"use_pg_rewind": earlier}, EARLIER_REWIND: None})


def enable(cluster: Cluster, say: Callable[[str], None]) -> None:
    """Converts this machine's nodes, each while the cluster can spare it. The caller holds the cluster's lock."""
    tier = cluster.tiers["sql"]
    if not isinstance(tier, PostgresTier):
        raise ValueError("CockroachDB always has checksums.")
    try:  # After the command on another machine, a standby needs a moment to follow the new primary.
        until_well(lambda: ", ".join(node.name for node in tier.servers if node.health()[1]) or None, 30, every=1)
    except TimedOut as late:
        raise RuntimeError(f"all nodes of PostgreSQL must be healthy, and these are not: {late}.") from None
    primary = tier.primary()
    for node in sorted(tier.servers, key=lambda node: node is primary):
        if node not in tier.components or holds(node, ARE_ON):
            continue
        if isinstance(tier, PatroniTier):
            cluster.await_redundancy(f"{node.name} gets no checksums, because no node is spare")
            forbid_rewind(tier.patroni_of_primary())
        say(f"Stopping {node.name} and writing its checksums …")
        node.stop(say)
        try:
            convert(node)
        finally:
            cluster.start(node.name)
    if left := [node.name for node in tier.servers if not holds(node, ARE_ON)]:
        say(f"Now run this command on the machine of {' and of '.join(left)}.")
        return
    if isinstance(tier, PatroniTier):
        restore_rewind(tier.patroni_of_primary())
    say("All nodes have checksums.")
