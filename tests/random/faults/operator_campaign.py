#!/usr/bin/env python3
"""The fault campaign with an operator: beside steady writers, the manual's commands are repeated, interrupted, typed
with one option fewer, and typed on a copy of the cluster's folder. slips/typist.py has the rules.
"""

import argparse
import contextlib
import itertools
import random
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [
    str(HERE.parent),
    str(HERE.parents[1]),
    str(HERE.parents[1] / "cluster"),
    str(HERE.parents[2] / "scripts"),
]

from arguments import Parser  # noqa: E402 (the path comes first)
from faults.slips.sites import SITES  # noqa: E402
from faults.slips.typist import Typist  # noqa: E402
from faults.slips.writes import Writes  # noqa: E402


def parse_arguments() -> argparse.Namespace:
    parser = Parser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=20, help="no slip begins after this time (default 20)")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(2**31))
    parser.add_argument("--site", choices=SITES, default="native", help="the kind of cluster")
    parser.add_argument("--only", nargs="+", default=[""], help="slips whose name contains one of these words")
    parser.add_argument("--once", action="store_true", help="end when each slip has happened once")
    return parser.parse_args()


def work(typist: Typist, arguments: argparse.Namespace) -> None:
    slips = {name: slip for name, slip in typist.slips().items() if any(word in name for word in arguments.only)}
    assert slips, f"no slip has these words: {arguments.only}"
    order, begun = typist.random.sample(list(slips), len(slips)), time.monotonic()
    print(f"{len(order)} slips", flush=True)
    typist.writes.await_more()
    typist.report("the start", typist.writes.judge())
    for name in order if arguments.once else itertools.cycle(order):
        if (seconds := time.monotonic() - begun) > arguments.minutes * 60:
            break
        print(f"{seconds:5.0f} s  {name}", flush=True)
        slips[name]()


def main() -> int:
    arguments = parse_arguments()
    print(f"seed {arguments.seed}: repeat with --seed {arguments.seed}", flush=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Then the cluster is stopped.
    signal.signal(signal.SIGINT, signal.default_int_handler)  # The commands must not inherit that it is ignored.
    logs = Path(tempfile.mkdtemp(prefix="armazem-faults-"))
    print(f"after a failure, the logs are in {logs}", flush=True)
    with SITES[arguments.site].running(logs) as site, contextlib.closing(Writes(site.entrance)) as writes:
        typist = Typist(site, writes, arguments.seed)
        work(typist, arguments)
    print(
        f"{typist.typed} commands, {len(writes.acknowledged)} acknowledged writes, {len(typist.violations)} violations"
    )
    if typist.violations:
        print(*typist.violations, sep="\n")
        return 1
    shutil.rmtree(logs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
