"""Measures the CPU time of a PUT with and without an Idempotency-Key, in turns.

    python3 bench/idempotency.py PROGRAM [OTHER …] [--cluster] [--rounds 9]

The servers are those of compare.py. Each figure is also given relative to the first program's PUT without the header.
Receipts are removed after ten minutes, so that work is not included.
"""

import argparse
import contextlib
import statistics
import tempfile
from pathlib import Path

from compare import Server, WholeCluster
from lib.processes import Processes
from lib.redis_table import markdown
from lib.wrk import Wrk

KEYS = 100_000
ROUND_SECONDS = 3


def microseconds_per_put(wrk: Wrk, server: Server | WholeCluster, label: str) -> float:
    before = server.cpu_seconds()
    result = wrk.run("put_random.lua", f"http://127.0.0.1:{server.port}", [str(KEYS), label], ROUND_SECONDS)
    if result["invalid"]:
        raise SystemExit(f"bench: {result['invalid']}")
    return float((server.cpu_seconds() - before) / result["requests"] * 1e6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="PROGRAM")
    parser.add_argument("--cluster", action="store_true")
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    kind = WholeCluster if options.cluster else Server
    loads = [(program, has_key) for program in options.programs for has_key in (False, True)]
    spent: list[list[float]] = [[] for _ in loads]
    with contextlib.ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        scratch.chmod(0o711)  # PostgreSQL's user passes through it.
        wrk = Wrk(stack.enter_context(Processes(scratch)), threads=1, connections=kind.connections)
        servers = {}
        for number, program in enumerate(options.programs):
            servers[program] = kind(program, str(scratch / str(number)))
            stack.callback(servers[program].stop)
        for turn in range(options.rounds + 1):  # The first turn only warms up.
            for at in sorted(range(len(loads)), reverse=turn % 2 == 1):
                program, has_key = loads[at]
                spent[at].append(microseconds_per_put(wrk, servers[program], f"turn-{turn}" if has_key else "none"))
    rows = []
    for (program, has_key), own in zip(loads, spent, strict=True):
        ratios = [one / first for one, first in zip(own[1:], spent[0][1:], strict=True)]
        relative = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        rows.append([program, "yes" if has_key else "no", f"{statistics.median(own[1:]):.1f}", relative])
    print(markdown(["program", "Idempotency-Key", "µs of CPU", "relative (range)"], rows))


if __name__ == "__main__":
    main()
