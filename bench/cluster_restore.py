#!/usr/bin/env python3
"""Measures how long a native cluster needs to go back to a time, and whether its archive follows a bulk load.

    bench/cluster_restore.py [--against CHECKOUT] [--turns N] [--document]

With --against, the scripts of that checkout restore the same time of the same cluster in turn. It needs 15 GB of disk.
"""

import argparse
import contextlib
import os
import resource
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

from cluster.archive import state  # noqa: E402 (the path comes first)
from lib import page  # noqa: E402
from support.archived_cluster import TURN_ON, Site  # noqa: E402
from support.resp import RespConnection  # noqa: E402
from support.scratch import scratch_directory  # noqa: E402
from support.server import binary, child_environment  # noqa: E402
from support.wait import until  # noqa: E402

CLIENTS = 4
SMALL_VALUES, SMALL_BYTES, LARGE_VALUES = 200_000, 1000, 1500


def load(site: Site, count: int, value_bytes: int, at_once: int) -> None:
    def client(number: int) -> None:
        with RespConnection(site.redis) as redis:
            for first in range(number * at_once, count, CLIENTS * at_once):
                keys = [f"{value_bytes}-{key}" for key in range(first, first + at_once)]
                assert set(redis.pipeline([("SET", key, os.urandom(value_bytes)) for key in keys])) == {"OK"}

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(client, range(CLIENTS)))


def await_archive(site: Site) -> None:
    until(lambda: state.catch_up(site.primary()), 900, "the archive")


def restore(site: Site, checkout: Path, at: float) -> list[float]:
    """Returns the seconds in all, of reading the archive and without service, and the command's CPU time."""
    await_archive(site)
    command = [sys.executable, "-B", "-m", "cluster", "start", "--data", str(site.data), "--at", str(at)]
    variables = child_environment({"PYTHONPATH": str(checkout / "scripts"), "ARMAZEM_BIN": str(binary())})
    begun, cpu = time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as run:
        assert run.stdout
        lines = [(line, time.monotonic() - begun) for line in run.stdout]
    assert run.returncode == 0, lines
    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - cpu
    read, stopped, serves = (
        next(when for line, when in lines if words in line) for words in ("Loading", "Stopping", "nginx:")
    )
    return [serves, read, serves - stopped, cpu]


def measure(site: Site, checkouts: dict[str, Path], turns: int) -> str:
    load(site, SMALL_VALUES, SMALL_BYTES, at_once=100)
    at, size = time.time(), int(site.primary().sql("SELECT pg_database_size('armazem')")) >> 20
    runs: dict[str, list[list[float]]] = {name: [] for name in checkouts}
    for _ in range(turns):
        for name, checkout in checkouts.items():
            runs[name].append(restore(site, checkout, at))
    lines = [
        f"`--at` with {SMALL_VALUES:,} random values of 1 kB, a database of {size} MiB. Turns: {turns}.\n",
        "| scripts | until it serves again | reading the archive | without service | CPU time of the command |",
        "| --- | --- | --- | --- | --- |",
    ]
    for name, figures in runs.items():
        medians = (f"{statistics.median(column):.0f} s" for column in zip(*figures, strict=True))
        lines.append(f"| {name} | {' | '.join(medians)} |")
    await_archive(site)
    gaps, begun = site.progress().gap_count, time.monotonic()
    load(site, LARGE_VALUES, 1 << 20, at_once=1)
    loaded = time.monotonic()
    await_archive(site)
    lines.append(
        f"\n{CLIENTS} clients wrote {LARGE_VALUES:,} values of 1 MiB at {LARGE_VALUES / (loaded - begun):.0f} MiB/s. "
        f"The archive had them {time.monotonic() - loaded:.0f} s later. Gaps: {site.progress().gap_count - gaps}."
    )
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--against", type=Path, metavar="CHECKOUT")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    # Each start brings its own guard, which sends the log. So these scripts come last, before the bulk load.
    checkouts = ({"those of `--against`": options.against.resolve()} if options.against else {}) | {"these": ROOT}
    with scratch_directory() as folder, contextlib.closing(Site(folder, "data", folder / "archive")) as site:
        (folder / "archive").mkdir()
        site.succeeds(f"{TURN_ON} {site.options}")
        body = measure(site, checkouts, options.turns)
    command = page.command_line("bench/cluster_restore.py", sys.argv[1:])
    print(text := page.section("The restore of a cluster", command, body, binary()))
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
