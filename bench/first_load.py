#!/usr/bin/env python3
"""Measures the first start of the image armazem-redis on a dump, in 512 MiB, beside Valkey's start on the same dump.

Valkey writes the dumps, and runs outside a container, with the memory that it needs.
Each figure is the best of the rounds.
Exit code 3: a ratio of processor times has missed its target.
"""

import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from support.redis_volume import Volume

PEER = "valkey-9.1"
PEER_RATIO_MAX = 5
TENFOLD_RATIO_MAX = 12
JOB = """'{"class":"Mailer","queue":"default","args":[' .. i .. '],"retry":true,"jid":"' .. redis.sha1hex(i) .. '"}'"""
# Each has its full size, the arguments of the command that adds the number i, and the command that counts.
CASES = {
    "keys": (10_000_000, "'set', 'session:' .. i, redis.sha1hex(i)", ["dbsize"]),
    "jobs in one list": (5_000_000, f"'rpush', 'queue', {JOB}", ["llen", "queue"]),
}


class Start(NamedTuple):
    processor_seconds: float
    seconds: float
    peak_mib: int


def start_of(pid: int, begun: float) -> Start:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    peak_kib = int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0])
    return Start(
        (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), time.monotonic() - begun, peak_kib >> 10
    )


def docker(*arguments: str) -> str:
    return subprocess.check_output(["docker", *arguments], text=True, timeout=600).strip()


@contextlib.contextmanager
def volume_with(count: int, arguments: str) -> Iterator[Volume]:
    with tempfile.TemporaryDirectory() as scratch:
        volume = Volume(Path(scratch))
        with volume.theirs("--maxmemory", "4gb", server=PEER) as redis:
            for first in range(0, count, 50_000):
                redis("EVAL", f"for i = {first + 1}, {min(first + 50_000, count)} do redis.call({arguments}) end", 0)
        yield volume


def start_peer(volume: Volume) -> Start:
    begun = time.monotonic()
    with volume.theirs("--maxmemory", "4gb", "--save", "", "--sanitize-dump-payload", "no", server=PEER):
        return start_of(volume.process.pid, begun)


def start_ours(volume: Volume, image: str, count: int, counting: list[str]) -> Start:
    limits = ["--memory=512m", "--memory-swap=512m", "--network=none", f"--user={os.getuid()}"]
    container = docker("run", "--detach", *limits, f"--volume={volume.path}:/data", image)
    begun = time.monotonic()
    with subprocess.Popen(["docker", "logs", "--follow", container], stderr=subprocess.PIPE, text=True) as log:
        try:
            assert any("Ready to accept" in line for line in log.stderr or ()), docker("logs", container)
            start = start_of(int(docker("inspect", "--format={{.State.Pid}}", container)), begun)
            assert docker("exec", container, "redis-cli", "-p", "6379", *counting) == str(count)
        finally:
            docker("rm", "--force", container)
    shutil.rmtree(volume.path / "armazem")
    return start


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--image", default="armazem-redis")
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    print(
        "| data | processor seconds | Valkey's | ratio | seconds | Valkey's | peak MiB | Valkey's |\n"
        + "| --- " * 8
        + "|"
    )
    has_missed = False
    for name, (full, arguments, counting) in CASES.items():
        costs = []
        for count in full // 10, full:
            with volume_with(count, arguments) as volume:
                pairs = [
                    (start_ours(volume, asked.image, count, counting), start_peer(volume)) for _ in range(asked.rounds)
                ]
            ours, peer = map(min, zip(*pairs, strict=True))
            costs.append(ours.processor_seconds)
            ratio = ours.processor_seconds / peer.processor_seconds
            print(
                f"| {count:,} {name} | {ours.processor_seconds:.2f} | {peer.processor_seconds:.2f} | {ratio:.1f} ",
                end="",
            )
            print(f"| {ours.seconds:.1f} | {peer.seconds:.1f} | {ours.peak_mib} | {peer.peak_mib} |", flush=True)
        has_missed |= ratio > PEER_RATIO_MAX or costs[1] > TENFOLD_RATIO_MAX * costs[0]
    return 3 if has_missed else 0


if __name__ == "__main__":
    sys.exit(main())
