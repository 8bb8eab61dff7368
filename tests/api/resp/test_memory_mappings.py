"""Freed memory uses up neither the 65,530 mappings that the kernel allows, nor the addresses of a ulimit."""

import os
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.resp_checks import REDIS_PORT, Connect, MiB, Start

pytestmark = pytest.mark.slow

SMALL = [f"small:{number}" for number in range(15_000)]
LARGE = [f"large:{number}" for number in range(40)]


@pytest.mark.parametrize("limit", ["--data=unlimited", f"--data={12 << 30}", f"--as={12 << 30}"])
def test_evicted_blocks_leave_no_holes(
    start_server: Start, connect_redis: Connect, seeded: random.Random, limit: str
) -> None:
    """The small values fill the cache. The large ones then evict a random half of them."""
    server = start_server(*REDIS_PORT, "--block-cache", "64MiB", "--write-buffer", "1MiB", prefix=["prlimit", limit])
    redis = connect_redis(server)

    def read(names: list[str]) -> None:
        for first in range(0, len(names), 100):
            assert all(redis.pipeline([("STRLEN", name) for name in names[first : first + 100]]))

    def mappings() -> int:
        return Path(f"/proc/{server.pid}/maps").read_text().count("\n")

    for names, size in (SMALL, 3_800), (LARGE, 1_000_000):
        assert set(redis.pipeline([("SET", name, os.urandom(size)) for name in names])) == {"OK"}
    before = mappings()
    for names in SMALL, seeded.sample(SMALL, len(SMALL) // 2), LARGE:
        read(names)
    assert mappings() - before < 200


@pytest.mark.parametrize("limit", ["--data", "--as"])
def test_under_a_ulimit_the_addresses_return(start_server: Start, connect_redis: Connect, limit: str) -> None:
    server = start_server(*REDIS_PORT, "--threads", "2", prefix=["prlimit", f"{limit}={1024 * MiB}"])
    clients = [connect_redis(server) for _ in range(12)]

    def write_and_read(number: int, value: bytes) -> bool:
        return bool(clients[number]("SET", number, value) == "OK" and clients[number]("GET", number) == value)

    with ThreadPoolExecutor(len(clients)) as pool:
        for size in 2, 5, 9, 12, 15:
            assert all(pool.map(write_and_read, range(len(clients)), [os.urandom(size * MiB)] * len(clients)))
