"""Measures job queues and pub/sub beside Valkey and Kvrocks. All three sync before they answer a write.

    python3 bench/job_queues.py --document               everything, in about forty minutes
    python3 bench/job_queues.py --quick                  only checks that it works; ignore its figures
    python3 bench/job_queues.py --only rates wake-up --peers valkey
    python3 bench/job_queues.py --only cluster           through one and two API processes on its own PostgreSQL

Each part has its own section of bench/RESULTS.md. Valkey needs about 4 GiB of memory for `backlog`.
It needs Node.js, Go, Sidekiq and pytest, because tests/applications builds its programs. Peers that are not in PATH are
installed with micromamba.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from lib import job_figures, page
from lib.job_figures import Setup
from lib.job_libraries import LIBRARIES
from lib.processes import Failed, Processes
from lib.redis_servers import PEERS

ROOT = Path(__file__).resolve().parents[1]
PARTS: dict[str, tuple[str, Callable[[Setup], str]]] = {
    "rates": ("Job queues", job_figures.rates),
    "replay": ("CPU per job", job_figures.replay),
    "slow-disk": ("Job queues on a slow disk", job_figures.slow_disk),
    "wake-up": ("Waking a client", job_figures.wake_up),
    "idle": ("Idle workers", job_figures.idle),
    "messages": ("Pub/sub", job_figures.messages),
    "cluster": ("Job queues on PostgreSQL", job_figures.cluster),
    "backlog": ("A backlog of jobs", job_figures.backlog),
    "drain": ("Draining a backlog", job_figures.drain),
}
QUICK = {"rounds": 1, "seconds": 0.2, "jobs": 300, "cluster_jobs": 100, "backlog": 2000}


def measure(part: Callable[[Setup], str], options: argparse.Namespace) -> str:
    place = ROOT / "build/bench"  # a real disk; the temporary directory may be in memory
    place.mkdir(parents=True, exist_ok=True)
    sizes = (options.rounds, options.seconds, options.jobs, options.cluster_jobs, options.backlog)
    with tempfile.TemporaryDirectory(prefix="jobs-", dir=place) as scratch, Processes(Path(scratch)) as processes:
        return part(Setup(processes, options.program, options.before, options.peers, *sizes, options.libraries))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--before", type=Path, nargs="+", default=[], help="other builds, named by their folders")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS))
    parser.add_argument("--libraries", nargs="+", choices=LIBRARIES, default=list(LIBRARIES))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement without a job library")
    parser.add_argument("--jobs", type=int, default=10_000, help="of each measurement with a job library")
    parser.add_argument("--cluster-jobs", type=int, default=3000, help="the same for `cluster`")
    parser.add_argument("--backlog", type=int, default=5_000_000, help="waiting jobs of `backlog` and `drain`")
    parser.add_argument("--quick", action="store_true", help="tiny defaults for the last five")
    parser.add_argument("--document", action="store_true", help="write the sections of bench/RESULTS.md")
    if parser.parse_args().quick:
        parser.set_defaults(**QUICK)
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.backlog) <= 0 or min(options.jobs, options.cluster_jobs) < 2:
        parser.error("--rounds, --seconds and --backlog must be more than 0, and the numbers of jobs more than 1")
    return options


def main() -> None:
    options = parse_options()
    command = page.command_line("bench/job_queues.py", sys.argv[1:])
    for title, part in (PARTS[name] for name in PARTS if name in options.only):
        try:
            text = page.section(title, command, measure(part, options), options.program)
        except (Failed, OSError) as failure:
            sys.exit(f"bench: {failure}")
        print(text, flush=True)
        if options.document:
            page.write(text)


if __name__ == "__main__":
    main()
