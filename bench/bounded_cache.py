"""Measures eviction: the hit rate beside Valkey, and a cache that is much larger than its container.

python3 bench/bounded_cache.py hits
python3 bench/bounded_cache.py size --limit 2048 --write 20480
"""

import argparse
import contextlib
import itertools
import os
import random
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from lib import page, redis_servers
from lib.armazem import directory_bytes
from lib.processes import Failed, Processes
from support.introspection import info
from support.resp import RespConnection
from support.server import Server
from support.small_memory import limited_memory

ROOT = Path(__file__).resolve().parents[1]
MIB = 1 << 20
VALUE_BYTES = 1000
PIPELINE = 200
KEYS = 200_000
VALKEY_BYTES = 24 * MIB
READS_PER_SECOND = 20_000  # Valkey's LRU knows the time of a use only to the second.


def hit_rate(redis: RespConnection, reads: list[str]) -> float:
    """Each miss stores its key. Only the second half counts."""
    hits, begun = 0, time.monotonic()
    for first in range(0, len(reads), PIPELINE):
        names = reads[first : first + PIPELINE]
        found = redis.pipeline([("GET", name) for name in names])
        missed = [name for name, value in zip(names, found, strict=True) if not isinstance(value, bytes)]
        if set(redis.pipeline([("SET", name, "v" * VALUE_BYTES) for name in missed])) - {"OK"}:
            raise Failed("a write has failed")
        hits += len(names) - len(missed) if first >= len(reads) // 2 else 0
        time.sleep(max(0, begun + first / READS_PER_SECOND - time.monotonic()))
    return 200 * hits / len(reads)


def compare_hits(options: argparse.Namespace, scratch: Path) -> None:
    """Our limit lets both hold the same number of keys. Reads follow Zipf's law, with an exponent of 0.9."""
    weights = list(itertools.accumulate(rank**-0.9 for rank in range(1, KEYS + 1)))
    reads = [f"{rank:08}" for rank in random.Random(1).choices(range(KEYS), cum_weights=weights, k=options.reads)]
    print("| policy | keys | Armazém | Valkey |\n| --- | --- | --- | --- |")
    for policy in "allkeys-lru", "allkeys-lfu":
        with Processes(scratch) as processes:
            peer = redis_servers.start_default_valkey(processes, scratch / f"valkey-{policy}")
            ours = redis_servers.start_armazem(processes, options.program, scratch / policy)
            with RespConnection(("127.0.0.1", peer.port)) as redis:
                redis("CONFIG", "SET", "maxmemory", VALKEY_BYTES, "maxmemory-policy", policy, "save", "")
                theirs, keys = hit_rate(redis, reads), redis("DBSIZE")
            with RespConnection(("127.0.0.1", ours.port)) as redis:
                redis("CONFIG", "SET", "maxmemory", keys * (len(reads[0]) + VALUE_BYTES), "maxmemory-policy", policy)
                print(f"| {policy} | {keys:,} | {hit_rate(redis, reads):.1f} % | {theirs:.1f} % |")


def overfill(options: argparse.Namespace, scratch: Path) -> None:
    """The names are random, and the values cannot be compressed."""
    draw, limit = random.Random(1), options.limit * MIB
    flags = ("--maxmemory", str(limit), "--maxmemory-policy", "allkeys-lru")
    most_data, most_disk, slowest = 0, 0, 0.0
    os.environ["ARMAZEM_BIN"] = str(options.program)
    with (
        limited_memory(options.memory * MIB) as prefix,
        contextlib.closing(Server("--redis-port", "0", *flags, data=scratch / "data", prefix=prefix)) as server,
        RespConnection(server.start().redis_address) as redis,
    ):
        begun = time.monotonic()
        for turn in range(options.write * MIB // (PIPELINE * options.value)):
            writes = [("SET", draw.randbytes(8).hex(), draw.randbytes(options.value)) for _ in range(PIPELINE)]
            sent = time.monotonic()
            if failures := set(map(str, redis.pipeline(writes))) - {"OK"}:
                raise Failed(f"a write has failed: {failures}")
            slowest = max(slowest, time.monotonic() - sent)
            if turn % 50 == 0:
                most_data = max(most_data, int(info(redis, "memory")["used_memory"]))
                with contextlib.suppress(FileNotFoundError):  # A compaction has just deleted a file.
                    most_disk = max(most_disk, directory_bytes(server.data))
        print(f"No write failed, at {options.write / (time.monotonic() - begun):.0f} MiB/s.")
        print(f"The slowest pipeline took {slowest:.2f} s.")
        print(f"The data reached {most_data / limit:.2f} times the limit, and the disk {most_disk / limit:.2f} times.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["hits", "size"])
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--reads", type=int, default=600_000)
    parser.add_argument("--memory", type=int, default=256, help="of the container, in MiB")
    parser.add_argument("--limit", type=int, default=2048, help="in MiB")
    parser.add_argument("--write", type=int, default=20480, help="in MiB")
    parser.add_argument("--value", type=int, default=4096, help="in bytes")
    options = parser.parse_args()
    place = ROOT / "build/bench"  # The temporary directory may be in memory.
    place.mkdir(parents=True, exist_ok=True)
    try:
        with tempfile.TemporaryDirectory(prefix="cache-", dir=place) as scratch:
            (compare_hits if options.part == "hits" else overfill)(options, Path(scratch))
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")


if __name__ == "__main__":
    main()
