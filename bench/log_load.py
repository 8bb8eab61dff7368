#!/usr/bin/env python3
"""Measures the first start on an append-only file of many small edits of one string, beside Valkey's start on it.

Each figure is the best of the rounds. ARMAZEM_BIN names the program.
Exit code 3: a ratio of processor times has missed its target.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from support.redis_volume import Volume
from support.resp import encode

PEER = "valkey-9.1"
PEER_RATIO_MAX = 20
EDITS = 200_000
CASES: dict[str, Callable[[int], bytes]] = {
    "PFADD": lambda i: encode("PFADD", "visitors", f"visitor-{i}"),
    "SETBIT": lambda i: encode("SETBIT", "seen", i * 7919 % 8_000_000, 1),
    "BITFIELD": lambda i: encode("BITFIELD", "counts", "INCRBY", "u8", f"#{i * 7919 % 1_000_000}", 1),
    "SETRANGE": lambda i: encode("SETRANGE", "table", i * 7919 % 1_000_000, "abcd"),
    "APPEND": lambda i: encode("APPEND", "series", f"{i:08}"),
}


def processor_seconds(pid: int) -> float:
    """The ticks of /proc/PID/stat are too coarse for Valkey's start."""
    return time.clock_gettime(~pid << 3 | 2)  # This is the clock that clock_getcpuclockid(3) gives.


def load(log: bytes, is_ours: bool) -> float:
    with tempfile.TemporaryDirectory() as scratch:
        volume = Volume(Path(scratch))
        (volume.path / "appendonly.aof").write_bytes(log)
        with volume.ours("--appendonly", "yes") if is_ours else volume.theirs("--appendonly", "yes", server=PEER):
            return processor_seconds(volume.process.pid)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    rounds = parser.parse_args().rounds
    print("| log | processor seconds | Valkey's | ratio |\n| --- | --- | --- | --- |")
    has_missed = False
    for name, command in CASES.items():
        log = b"".join(map(command, range(EDITS)))
        ours, peer = (min(load(log, is_ours) for _ in range(rounds)) for is_ours in (True, False))
        print(f"| {EDITS:,} {name} | {ours:.2f} | {peer:.2f} | {ours / peer:.1f} |", flush=True)
        has_missed |= ours > PEER_RATIO_MAX * peer
    return 3 if has_missed else 0


if __name__ == "__main__":
    sys.exit(main())
