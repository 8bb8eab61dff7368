"""Lets the clock of a cluster's PostgreSQL nodes jump ahead and return, and reports its full copy as damaged.

make_fixtures.py runs it with the scripts of a release: step_the_clock.py DATA ARCHIVE
"""

import sys
from pathlib import Path

from cluster import Cluster
from cluster.archive.restoring import report_damage
from cluster.guard.archive.progress import TEXT, Progress
from faults.clock_kinds import with_variables
from support.fake_clock import FakeClock
from support.wait import until


def main(data, archive):
    cluster, clock = Cluster.load(data), FakeClock(data.with_name("clock"))
    for node in cluster.tiers["sql"].servers:
        node.command = lambda usual=node.command: with_variables(usual(), clock.variables())
    cluster.stop("sql")
    cluster.start("sql")
    primary = until(cluster.patroni_primary, 120, "a primary", every=0.5)

    def progress():
        return Progress.parse(primary.sql(f"SELECT {TEXT}").strip())

    def copies():
        return {manifest.parent.name for manifest in archive.glob("backup/*/*F/backup.manifest*")}

    [first] = copies()
    seen = progress().until
    clock.set(8)
    until(lambda: progress().until > seen + 400, 120, "a round in the future", every=1)
    report_damage(primary, first)
    clock.set(0)
    until(lambda: any('"spans"' in file.read_text() for file in archive.glob("backup/*/armazem.json")), 120, "spans")
    until(lambda: copies() - {first} and not progress().problem, 300, "a new copy", every=1)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
