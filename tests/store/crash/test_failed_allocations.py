"""Whichever allocation fails, a command happens as a whole or not at all, and no key is damaged.

A run tries every 23rd allocation, beginning at a random one. ARMAZEM_ALLOCATION_STEP=1 tries them all.
"""

import itertools
import mmap
import os
from pathlib import Path
from random import Random

import pytest

from support.doctor import doctor
from support.large_collections import content, fill, page_counts
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start, is_error
from support.server import binary

pytestmark = pytest.mark.slow

STEP = int(os.environ.get("ARMAZEM_ALLOCATION_STEP", "23"))
KINDS = ("list", "zset")
MOVE = """local due = redis.call('zrange', 'zset', 0, 19)
    redis.call('zremrangebyrank', 'zset', 0, 19)
    return redis.call('rpush', 'list', cjson.encode(due), unpack(due))"""
COMMANDS = {
    "remove": [("ZREMRANGEBYSCORE", "zset", 10, 20)],
    "exec": [("MULTI",), ("LTRIM", "list", 30, -30), ("ZADD", "zset", 5, "x" * 3000), ("EXEC",)],
    "script": [("EVAL", MOVE, 0)],
    "pcall": [("EVAL", f"pcall(function() {MOVE} end)", 0)],
}


def refill(redis: RespConnection) -> None:
    redis("DEL", *KINDS)
    for kind in KINDS:
        fill(redis, kind, kind, 200)


def contents(redis: RespConnection) -> list[object]:
    return [content(redis, kind) for kind in KINDS]


@pytest.mark.parametrize("name", COMMANDS)
def test_no_key_is_damaged(start_server: Start, seeded: Random, tmp_path: Path, name: str) -> None:
    library = Path(binary()).with_name("libfailing_allocation.so")
    if not library.exists():
        pytest.skip("the target failing_allocation is not built")
    (tmp_path / "counter").write_bytes(bytes(8))
    with (tmp_path / "counter").open("r+b") as file:
        counter = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
    variables = {"LD_PRELOAD": str(library), "FAILING_ALLOCATION": str(tmp_path / "counter")}
    server = start_server(*REDIS_PORT, env=variables)
    failures = 0
    for number in itertools.count(1 + seeded.randrange(STEP), STEP):
        with RespConnection(server.redis_address) as redis:
            refill(redis)
            before, _, after = contents(redis), redis.pipeline(COMMANDS[name]), contents(redis)
            refill(redis)
            counter[0] = number
            try:
                allowed = [before] if is_error(redis.pipeline(COMMANDS[name])[-1]) else [after]
            except ConnectionError:
                allowed = [before, after]
        server.kill()
        has_failed, counter[0] = counter[0] <= 0, 0
        with RespConnection(server.restart().redis_address) as redis:
            assert contents(redis) in allowed, f"allocation {number}"
        assert page_counts(doctor("--data", server.data))[0] == len(KINDS)
        failures += after not in allowed or before in allowed
        if not has_failed:
            break
    print(f"{failures} of {number} allocations ended the command or the server")
    assert failures > 0
