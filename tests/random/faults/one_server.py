#!/usr/bin/env python3
"""The fault campaign for one server: job queues and large clients, under faults that overlap. It needs root.

Each seed gets a new server. Only even seeds kill it, or take the last byte of its disk.
"""

import argparse
import contextlib
import itertools
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1]), str(HERE.parents[2] / "scripts")]

import pytest  # noqa: E402 (the path comes first)

from applications.ledger import LIBRARIES  # noqa: E402
from arguments import Parser  # noqa: E402
from faults.namespaces import INSIDE, enter_namespaces  # noqa: E402
from faults.single.loads import prepare  # noqa: E402
from faults.single.machine import Machine, MiB, why_impossible  # noqa: E402
from faults.single.round import Round  # noqa: E402
from support.scratch import scratch_directory  # noqa: E402

SKIPPED = 77


def parse_arguments() -> argparse.Namespace:
    parser = Parser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, help="the server (default: ARMAZEM_BIN, or that of build/release)")
    parser.add_argument("--memory", type=int, default=256, metavar="MIB", help="the cgroup's limit (default 256)")
    parser.add_argument("--minutes", type=float, default=3, help="no further seed begins after this (default 3)")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(2**31), help="the first seed")
    parser.add_argument("--seeds", type=int, nargs="+", help="exactly these seeds, however long they take")
    parser.add_argument("--seconds", type=float, default=30, help="of faults for each seed (default 30)")
    parser.add_argument(INSIDE, action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def seeds_of(arguments: argparse.Namespace) -> Iterable[int]:
    end = time.monotonic() + arguments.minutes * 60
    return arguments.seeds or itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(arguments.seed))


def play(seed: int, data: Path, arguments: argparse.Namespace) -> Counter[str]:
    folder, begun = Path(tempfile.mkdtemp(prefix=f"armazem-faults-{seed}-")), time.monotonic()
    with contextlib.ExitStack() as stack:
        played = Round(seed, Machine(folder, data, arguments.memory * MiB, stack), folder, stack)
        played.run(arguments.seconds)
    done = played.jobs.count_done()
    figures = f"{done} jobs done, {played.jobs.count_open()} not; {played.counts.total()} loads and faults"
    print(f"seed {seed}: {figures} in {time.monotonic() - begun:.0f} s", flush=True)
    for violation in played.violations:
        print(f"  FAILED: {violation}")
    if played.violations:
        options = f"--memory {arguments.memory} --seconds {arguments.seconds:g} --seeds {seed}"
        print(f"  The logs are in {folder}. Repeat it with {options}", flush=True)
    else:
        shutil.rmtree(folder)
    return played.counts + Counter(seeds=1, jobs=done, violations=len(played.violations))


def set_up(arguments: argparse.Namespace) -> None:
    if not arguments.inside:
        for install in LIBRARIES.values():  # The namespace reaches no registry.
            install()
        enter_namespaces()
        pytest.skip("it needs root and namespaces")
    with scratch_directory() as folder:
        if reason := why_impossible(folder):
            pytest.skip(reason)


def main() -> int:
    arguments = parse_arguments()
    if arguments.program:
        os.environ["ARMAZEM_BIN"] = str(arguments.program)
    try:
        set_up(arguments)
    except pytest.skip.Exception as reason:
        print(f"skipped: the campaign for one server: {reason}")
        return SKIPPED
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # What was started is stopped then.
    with scratch_directory() as folder:
        prepare(folder / "data")
        counts = sum((play(seed, folder / "data", arguments) for seed in seeds_of(arguments)), Counter[str]())
    violations = counts.pop("violations", 0)
    figures = ", ".join(f"{count} {name}" for name, count in sorted(counts.items()))
    print(f"{violations} violations with {arguments.memory} MiB: {figures}")
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
