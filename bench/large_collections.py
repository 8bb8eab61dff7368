"""Measures lists, sorted sets and hashes beside Valkey and Kvrocks. All three sync before they answer a write.

    python3 bench/large_collections.py --document        everything on one server
    python3 bench/large_collections.py --quick           only checks that it works; ignore its figures
    python3 bench/large_collections.py --only rates --peers valkey --page-size 1000
    python3 bench/large_collections.py --hot-key         one list through one and two API processes on PostgreSQL

It needs redis-benchmark (Debian's redis-tools). Peers that are not in PATH are installed with micromamba.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from lib import collection_figures, hot_key, page, redis_servers
from lib.collection_figures import Effort
from lib.processes import Failed, Processes
from lib.redis_servers import PEERS, RedisServer

ROOT = Path(__file__).resolve().parents[1]
PARTS: dict[str, Callable[[list[RedisServer], Effort], str]] = {
    "sizes": collection_figures.cost_by_size,
    "rates": collection_figures.rates,
    "ageing": collection_figures.ageing,
    "delete": collection_figures.wait_beside_delete,
}
QUICK = {"rounds": 1, "seconds": 0.2, "elements": 5000, "operations": 50_000}


def measure(processes: Processes, options: argparse.Namespace) -> str:
    effort = Effort(options.rounds, options.seconds, options.elements, options.operations)
    settings = ("--page-size", str(options.page_size)) if options.page_size else ()
    method = f"Medians of {options.rounds} rounds of about {options.seconds:g} s."
    if options.hot_key:
        return f"{method}\n{hot_key.measure(processes, options.program, settings, effort)}"
    ours = redis_servers.start_armazem(processes, options.program, processes.scratch / "armazem", *settings)
    servers = [ours, *(PEERS[name](processes, processes.scratch / name) for name in options.peers)]
    parts = []
    for name in (name for name in PARTS if name in options.only):
        parts.append(PARTS[name](servers, effort))
        print(parts[-1], file=sys.stderr, flush=True)
    return "\n\n".join([redis_servers.settings_of_peers(options.peers) + method, *parts])


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS))
    parser.add_argument("--page-size", type=int, metavar="BYTES", help="passed to Armazém")
    parser.add_argument("--hot-key", action="store_true", help="starts a PostgreSQL, and measures only on that")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement")
    parser.add_argument("--elements", type=int, default=1_000_000, help="of a large collection")
    parser.add_argument("--operations", type=int, default=10_000_000, help="pushes and pops of `ageing`")
    parser.add_argument("--quick", action="store_true", help="tiny defaults for the last four")
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    if parser.parse_args().quick:
        parser.set_defaults(**QUICK)
    options = parser.parse_args()
    if min(options.rounds, options.seconds) <= 0:
        parser.error("--rounds and --seconds must be more than 0")
    if min(options.elements, options.operations) <= collection_figures.SMALL:
        parser.error(f"--elements and --operations must be more than {collection_figures.SMALL}")
    return options


def main() -> None:
    options = parse_options()
    place = ROOT / "build/bench"  # a real disk; the temporary directory may be in memory
    place.mkdir(parents=True, exist_ok=True)
    try:
        with tempfile.TemporaryDirectory(prefix="lists-", dir=place) as scratch, Processes(Path(scratch)) as processes:
            figures = measure(processes, options)
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    title = "One hot list on PostgreSQL" if options.hot_key else "Lists, sorted sets and large collections"
    command = page.command_line("bench/large_collections.py", sys.argv[1:])
    text = page.section(title, command, figures, options.program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
