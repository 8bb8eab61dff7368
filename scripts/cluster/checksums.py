"""Turns PostgreSQL's data checksums on, in a cluster that has none.

pg_rewind copies the primary's control file, but only some of its pages. On a node without checksums, all other pages
would then count as damaged. So Patroni may not rewind while the nodes differ, and copies a former primary anew instead.
"""

from __future__ import annotations

import subprocess
from collections.abc import Callable

from cluster.cluster import Cluster
from cluster.component import base_environment
from cluster.guard.calls import Patroni
from cluster.page_risks import ARE_ON
from cluster.patroni import PatroniTier
from cluster.postgres import Postgres, PostgresTier
from cluster.spare_standby import holds
from cluster.waiting import TimedOut, until_well

# Patroni's settings keep the earlier use_pg_rewind under this name, because another machine may have to restore it.
EARLIER_REWIND = "armazem_earlier_rewind"
CONVERSION_SECONDS_MAX = 24 * 3600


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
