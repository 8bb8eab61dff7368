"""What a full disk refuses, and what may use its reserve."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, is_error
from support.server import Server
from support.small_disk import small_disk
from support.wait import until

REMEDIES = [
    "BRPOP list 1",
    "RPOP list",
    "LMOVE list active LEFT RIGHT",
    "LTRIM list 5 -1",
    "LREM list 1 100",
    "EXPIRE list 100",
    "EXPIRE string 100",
    "ZPOPMIN zset",
    "XREADGROUP GROUP workers one STREAMS stream >",
    "XACK stream workers 1-1",
    "XTRIM stream MAXLEN 0",
    "HSET unacked 1 job",
    "SET lock token NX PX 5000",
    "INCR processed",
    "PUBLISH channel message",
    "EVAL return(redis.call('RPOP',KEYS[1])) 1 list",
    "DEL list",
]


def test_only_what_adds_data_is_refused(
    start_server: Start, connect_redis: Connect, make_client: Callable[[Server], Client]
) -> None:
    server = start_server(*REDIS_PORT)
    setup = ["SET string 1", "ZADD zset 1 a", "XADD stream 1-1 a b", "XGROUP CREATE stream workers 0"]
    connect_redis(server).pipeline([("RPUSH", "list", *range(1000)), *map(str.split, setup)])
    server.stop()
    server.args += ["--store-reserve", "1024GiB"]
    redis, client = connect_redis(server.restart()), make_client(server)
    for command in "LPUSH list job", "LPUSH new job", "XADD stream * a b", "SET new value":
        assert_error(redis(*command.split()), "TRYAGAIN", "no room", "--store-reserve")
    assert redis.pipeline([("LLEN", "list"), ("XLEN", "stream"), ("EXISTS", "new")]) == [1000, 1, 0]
    assert [command for command in REMEDIES if is_error(redis(*command.split()))] == []
    assert (client.put("new", b"value").status, client.delete("string").status) == (503, 204)
    server.kill()
    assert connect_redis(server.restart())("EXISTS", "string", "zset", "new") == 0


@pytest.mark.slow
@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize(("job_bytes", "remedy"), [(10_000, "DEL"), (500_000, "RPOP")])
def test_a_queue_of_several_times_the_reserve_gives_its_space_back(
    start_server: Start, connect_redis: Connect, tmp_path: Path, job_bytes: int, remedy: str
) -> None:
    at_once = 500_000 // job_bytes
    with small_disk(tmp_path, 600 * 1024) as disk:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        redis = connect_redis(server)

        def pushes() -> bool:
            return not is_error(redis("LPUSH", "jobs", *(os.urandom(job_bytes) for _ in range(at_once))), "TRYAGAIN")

        # A compaction can take the room for a while, but then jobs must get it.
        for _ in range(400 * MiB // 500_000):
            until(pushes, 120, "a push finds room", every=0.2)
        while pushes():
            pass
        while redis("EXISTS", "jobs"):
            assert not is_error(redis("RPOP", "jobs", at_once) if remedy == "RPOP" else redis("DEL", "jobs"))
        until(lambda: shutil.disk_usage(disk.seen).used < 48 * MiB, 120, "the space returns", every=0.2)
        assert redis("LPUSH", "jobs", "again") == 1
        assert fetch_metrics(server.address).value("armazem_store_write_failures_total") == 0


@pytest.mark.slow
@pytest.mark.usefixtures("owns_process")
def test_values_that_expire_give_their_part_back(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    with small_disk(tmp_path, 120 * 1024) as disk:  # This is less than the reserve.
        reserve = ("--store-reserve", "128MiB")
        redis = connect_redis(start_server(*REDIS_PORT, *reserve, data=disk.folder / "data", prefix=disk.enter))
        assert_error(redis("LPUSH", "jobs", "job"), "TRYAGAIN")
        for _ in range(10):  # Four fit at a time.
            until(lambda: redis("SET", os.urandom(8), bytes(1_000_000), "PX", 1) == "OK", 30, "room", every=0.1)
