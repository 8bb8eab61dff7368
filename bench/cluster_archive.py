#!/usr/bin/env python3
"""Measures PUT on a cluster with checksums and an archive, in turns with a cluster that has neither.

    bench/cluster_archive.py [--turns N]

A turn includes the time until the archive has all its writes. It writes its section of bench/RESULTS.md.
"""

import argparse
import contextlib
import runpy
import statistics
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

from cluster import Cluster  # noqa: E402 (The path comes first.)
from cluster.archive import state  # noqa: E402
from cluster.backup import store_of  # noqa: E402
from lib import page  # noqa: E402
from support.scratch import scratch_directory  # noqa: E402

LOAD = runpy.run_path(str(ROOT / "bench/cluster.py"))  # The package in scripts/ has the same name.
TURN_SECONDS = 20


def start_without_checksums(cluster: Cluster) -> None:
    cluster.start("sql")
    cluster.stop()
    for node in store_of(cluster).servers:
        command = node.as_user([node.program("pg_checksums"), "--disable", "--pgdata", str(node.database)])
        subprocess.run(command, cwd="/", stdout=subprocess.DEVNULL, check=True, timeout=60)
    cluster.start()


def rate_of(cluster: Cluster, has_archive: bool) -> float:
    result = LOAD["one_round"](cluster, ["PUT"], TURN_SECONDS)
    ended = time.monotonic()
    if result["wrong"] or (has_archive and not state.catch_up(cluster.patroni_primary(), state.START_SECONDS)):
        raise SystemExit("a write has failed, or the archive has not caught up")
    return float(result["requests"] / (TURN_SECONDS + time.monotonic() - ended))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=7)
    turns, ratios = parser.parse_args().turns, []
    with scratch_directory() as folder, contextlib.ExitStack() as stack:
        (archive := folder / "archive").mkdir()
        archive.chmod(0o777)
        plain = Cluster.make(folder / "plain", free_ports=True)
        stack.callback(plain.stop)
        start_without_checksums(plain)
        safe = Cluster.make(folder / "safe", free_ports=True, options={"archive": str(archive)})
        stack.callback(safe.stop)
        safe.start()
        for cluster in plain, safe:
            LOAD["one_round"](cluster, ["PUT"], 5)  # It creates the keys.
        for turn in range(turns):
            rates = {each: rate_of(each, each is safe) for each in ((plain, safe) if turn % 2 else (safe, plain))}
            ratios.append(rates[safe] / rates[plain])
            print(f"{rates[safe]:.0f} and {rates[plain]:.0f} PUT/s", flush=True)
    text = (
        f"With checksums and an archive in a directory, PUT keeps **{statistics.median(ratios):.2f}** of its rate "
        f"({min(ratios):.2f} to {max(ratios):.2f}).\nThat is the median of {turns} turns of {TURN_SECONDS} s beside a "
        "cluster with neither. A turn includes the wait for the archive's last round.\n"
    )
    print(text)
    command = page.command_line("bench/cluster_archive.py", sys.argv[1:])
    page.write(page.section("The archive of a cluster", command, text))


if __name__ == "__main__":
    main()
