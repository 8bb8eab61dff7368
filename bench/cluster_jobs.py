"""Compares the job rates of two builds on the native cluster, through its Redis port behind HAProxy, in turns.

    python3 bench/cluster_jobs.py --against ../0.5.0/build/release/bin/armazem [--document]

Each build gets its own cluster with default settings. It needs what `./start.sh --cluster` and job_queues.py need.
"""

import argparse
import os
import statistics
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

from cluster import Cluster, ports  # noqa: E402 (the path comes first)
from cluster.processes import stat_of  # noqa: E402
from lib import job_libraries, page  # noqa: E402
from lib.job_libraries import LIBRARIES, VERBS, WARM_BULLMQ  # noqa: E402
from lib.processes import Failed, Processes  # noqa: E402
from lib.redis_table import markdown  # noqa: E402

MEASURED = (WARM_BULLMQ, "Sidekiq", "Celery")
HEAD = ["per second", "this build", "the other", "relative (range)", "relative CPU time of a job"]


@contextmanager
def own_cluster(program: Path) -> Iterator[Cluster]:
    """It is in the temporary directory, because PostgreSQL's user may not be able to reach this checkout."""
    with tempfile.TemporaryDirectory(prefix="armazem-bench-") as folder:
        Path(folder).chmod(0o711)
        os.environ["ARMAZEM_BIN"] = str(program)
        cluster = Cluster.make(Path(folder) / "data", free_ports=True, redis_port=ports.FROM_BASE)
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.stop(say=lambda line: None)


def cpu_ticks(cluster: Cluster) -> int:
    stats = (stat_of(pid) for part in cluster.components.values() for pid in part.daemon.family())
    return sum(stat.cpu_ticks for stat in stats if stat)


def peak_mib(cluster: Cluster) -> float:
    """Returns the highest resident memory that the API process has had."""
    status = Path(f"/proc/{min(cluster.components['api-1'].daemon.family())}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def rows_of(processes: Processes, clusters: list[Cluster], library: str, jobs: int, turns: int) -> list[list[str]]:
    """The first turn only warms up."""
    rates: dict[str, list[list[float]]] = {verb: [[], []] for verb in VERBS}
    ticks = {verb: [0, 0] for verb in VERBS}
    for turn in range(turns + 1):
        for side in (0, 1) if turn % 2 else (1, 0):
            cluster = clusters[side]
            for verb in VERBS:
                before, port = cpu_ticks(cluster), cluster.settings.choices.redis_port
                sample = job_libraries.run(processes, library, [port], f"{library}-{turn}", verb, jobs)
                if turn > 0:
                    rates[verb][side].append(sample["per_second"])
                    ticks[verb][side] += cpu_ticks(cluster) - before
    rows = []
    for verb, participle in VERBS.items():
        ratios = [ours / theirs for ours, theirs in zip(*rates[verb], strict=True)]
        medians = [f"{statistics.median(side):,.0f}" for side in rates[verb]]
        relative = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        rows.append([f"{library}, jobs {participle}", *medians, relative, f"{ticks[verb][0] / ticks[verb][1]:.2f}"])
    return rows


def measure(options: argparse.Namespace) -> str:
    rows = []
    with (
        tempfile.TemporaryDirectory(prefix="jobs-") as scratch,
        own_cluster(options.program) as ours,
        own_cluster(options.against) as theirs,
        Processes(Path(scratch)) as processes,
    ):
        for library in options.libraries:
            jobs = max(2, int(options.jobs * LIBRARIES[library]))
            rows += rows_of(processes, [ours, theirs], library, jobs, options.turns)
        memory = f"The API process needed at most {peak_mib(ours):.0f} MiB, and the other's {peak_mib(theirs):.0f} MiB."
    method = (
        f"{options.jobs:,} jobs of 200 bytes (Sidekiq: a quarter, Celery: a twentieth), 50 at once (Sidekiq: 10, "
        f"Celery: 1).\nMedians of {options.turns} alternating turns. The CPU time is that of all servers of a cluster."
    )
    return f"{method}\n\n{markdown(HEAD, rows)}\n\n{memory}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--against", type=Path, required=True, help="the program of the other build")
    parser.add_argument("--libraries", nargs="+", choices=MEASURED, default=MEASURED)
    parser.add_argument("--turns", type=int, default=15)
    parser.add_argument("--jobs", type=int, default=5000, help="of each measurement with BullMQ")
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    if options.turns < 1 or options.jobs < 1000:
        parser.error("--turns must be at least 1, and --jobs at least 1000")
    command = page.command_line("bench/cluster_jobs.py", sys.argv[1:])
    try:
        text = page.section("Job queues on a cluster", command, measure(options), options.program)
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
