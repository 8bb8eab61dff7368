"""Measures the commands for all keys of a database, for several programs in turns.

python3 bench/keyspace.py build/release/bin/armazem OLDER_PROGRAM
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from lib.armazem import Armazem
from lib.processes import Processes
from lib.redis_servers import port_of
from support.resp import RespConnection
from support.thread_times import busy_seconds

SCAN_AND_DELETE = """
local cursor, count = '0', 0
repeat
  local page = redis.call('scan', cursor, 'count', 1000)
  cursor = page[1]
  for _, name in ipairs(page[2]) do count = count + redis.call('del', name) end
until cursor == '0'
return count
"""

Figures = Iterator[tuple[str, float]]


@contextmanager
def serving(program: Path, folder: Path, *flags: str) -> Iterator[tuple[int, RespConnection]]:
    with Processes(folder) as processes:
        server = Armazem(processes, program, folder / "data", ("--redis-port", "0", "--redis-allow-flush", *flags))
        with RespConnection(("127.0.0.1", port_of(server).port)) as redis:
            yield server.process.pid, redis


def fill(redis: RespConnection, keys: int) -> None:
    for first in range(0, keys, 1000):
        pairs = (word for number in range(first, first + 1000) for word in (f"key:{number}", "x" * 100))
        assert redis("MSET", *pairs) == "OK"


def flush(program: Path, folder: Path) -> Figures:
    with serving(program, folder) as (_, redis):
        fill(redis, 200_000)
        begun = time.monotonic()
        assert redis("FLUSHDB") == redis("SET", "key:99999", "new") == "OK"
        yield "FLUSHDB of 200,000 keys and the next SET, seconds", time.monotonic() - begun
        assert redis("DBSIZE") == 1


def scan_and_delete(program: Path, folder: Path) -> Figures:
    for keys in 60_000, 600_000:
        with serving(program, Path(tempfile.mkdtemp(dir=folder))) as (pid, redis):
            fill(redis, keys)
            before = busy_seconds(pid, "armazem-write")
            assert redis("EVAL", SCAN_AND_DELETE, 0) == keys
            yield f"script over {keys:,} keys, CPU seconds of the writer", busy_seconds(pid, "armazem-write") - before


def read_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/io").read_text().split()[1]) / (1 << 20)


def first_info(program: Path, folder: Path) -> Figures:
    with serving(program, folder) as (_, redis):
        for number in range(1000):
            assert redis("SET", f"{number:04}", os.urandom(400_000)) == "OK"
    with serving(program, folder) as (pid, redis):
        before = read_mib(pid)
        redis("INFO")
        yield "first INFO over 1,000 values of 400 kB, MiB read until its answer", read_mib(pid) - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=Path)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    for measure in flush, scan_and_delete, first_info:
        figures: dict[tuple[str, Path], list[float]] = defaultdict(list)
        for program in arguments.programs * arguments.rounds:
            with tempfile.TemporaryDirectory() as folder:
                for name, figure in measure(program.resolve(), Path(folder)):
                    figures[name, program].append(figure)
        for (name, program), found in sorted(figures.items()):
            print(f"{name}: {statistics.median(found):.3f} ({min(found):.3f} to {max(found):.3f}) {program}")


if __name__ == "__main__":
    main()
