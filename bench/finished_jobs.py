"""Compares DBSIZE and KEYS on two stores with ten keys: a new one, and one that has finished many jobs.

    python3 bench/finished_jobs.py --document
    python3 bench/finished_jobs.py --jobs 100000

A job is a hash, an element of a list and a lock. One transaction adds it, and another removes it. It needs Debian's
redis-tools.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from lib import page, redis_servers
from lib.processes import Failed, Processes
from lib.redis_servers import RedisServer

ROOT = Path(__file__).resolve().parents[1]
JOBS_AT_ONCE = 2000
PAUSE_SECONDS = 5
ADD = """for id = ARGV[1], ARGV[2] do
  redis.call('HSET', 'job:' .. id, 'data', string.rep('x', 100))
  redis.call('LPUSH', 'waiting', id)
  redis.call('SET', 'job:' .. id .. ':lock', 'token', 'PX', 30000)
end"""
FINISH = """for _, id in ipairs(redis.call('RPOP', 'waiting', ARGV[1])) do
  redis.call('DEL', 'job:' .. id, 'job:' .. id .. ':lock')
end"""


def ask(server: RedisServer, *arguments: object, program: str = "redis-cli") -> str:
    command = [program, "-p", str(server.port), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=600).stdout.strip()


def finish_jobs(server: RedisServer, jobs: int) -> None:
    for first in range(0, jobs, JOBS_AT_ONCE):
        last = min(first + JOBS_AT_ONCE, jobs) - 1
        if error := ask(server, "EVAL", ADD, 0, first, last) or ask(server, "EVAL", FINISH, 0, JOBS_AT_ONCE):
            raise Failed(error)


def keys_ms(server: RedisServer) -> float:
    """Returns the median of ten calls."""
    lines = ask(server, "--csv", "-c", 1, "-n", 10, "KEYS", "*", program="redis-benchmark").replace('"', "")
    names, figures = (line.split(",") for line in lines.splitlines()[-2:])
    return float(figures[names.index("p50_latency_ms")])


def measure(processes: Processes, program: Path, jobs: int) -> str:
    new, used = (redis_servers.start_armazem(processes, program, processes.scratch / name) for name in ("new", "used"))
    for server in new, used:
        ask(server, "MSET", *range(20))
    finish_jobs(used, jobs)
    rows = [f"| after {jobs:,} jobs | DBSIZE | KEYS | KEYS on a new store | ratio |", "| --- " * 5 + "|"]
    for when, pause, rounds in ("at once", 0, 1), (f"{PAUSE_SECONDS} s later", PAUSE_SECONDS, 21):
        time.sleep(pause)
        pairs = [(keys_ms(used), keys_ms(new)) for _ in range(rounds)]
        used_ms, new_ms = map(statistics.median, zip(*pairs, strict=True))
        rows.append(f"| {when} | {ask(used, 'DBSIZE')} | {used_ms:.3f} ms | {new_ms:.3f} ms | {used_ms / new_ms:.1f} |")
    return "\n".join(rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--jobs", type=int, default=5_000_000)
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    place = ROOT / "build/bench"  # The temporary directory may be in memory.
    place.mkdir(parents=True, exist_ok=True)
    try:
        with tempfile.TemporaryDirectory(prefix="jobs-", dir=place) as scratch, Processes(Path(scratch)) as processes:
            figures = measure(processes, options.program, options.jobs)
    except (Failed, OSError, subprocess.SubprocessError) as failure:
        sys.exit(f"bench: {failure}")
    command = page.command_line("bench/finished_jobs.py", sys.argv[1:])
    text = page.section("Keys after finished jobs", command, figures, options.program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
