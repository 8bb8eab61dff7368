"""What the embedded store costs follows its live data, not what it once held. bench/finished_jobs.py has the times."""

import contextlib
import os
from pathlib import Path

import pytest

from support.commands import finish, start
from support.metrics import fetch_metrics
from support.resp_checks import REDIS_PORT, Connect, MiB, Start
from support.wait import until

pytestmark = pytest.mark.slow


def bytes_in(folder: Path, pattern: str = "*") -> int:
    total = 0
    for file in folder.glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def test_keys_and_dbsize_with_many_keys_and_after_them(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    names = [b"bull:a-queue-with-a-long-name:%030d" % number for number in range(400_000)]
    for first in range(0, len(names), 1000):
        assert redis("MSET", *(part for name in names[first : first + 1000] for part in (name, 1))) == "OK"
        if first + 1000 in (25_000, len(names)):
            assert redis("DBSIZE") == first + 1000
            assert redis("KEYS", "bull:*") == names[: first + 1000]
    for first in range(10, len(names), 1000):
        redis("DEL", *names[first : first + 1000])

    reads = "armazem_store_reads_handed_over_total"
    before = fetch_metrics(server.address).value(reads)
    assert (redis("DBSIZE"), redis("KEYS", "*")) == (10, names[:10])
    assert fetch_metrics(server.address).value(reads) - before < 10, "they have read pages of tombstones"


def test_set_and_expire_leave_nothing_behind(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for _ in range(60):
        redis.pipeline([("SET", f"session:{number}", "data") for number in range(1000)])
        redis.pipeline([("EXPIRE", f"session:{number}", 30 * 86_400) for number in range(1000)])
    assert finish(start("backup", "--data", server.data, "--to", tmp_path / "backup")).code == 0
    assert bytes_in(tmp_path / "backup") < MiB // 2


@pytest.mark.parametrize("remedy", ["RPOP jobs", "DEL jobs", "LTRIM jobs 0 0", "PEXPIRE jobs 1"])
def test_large_jobs_give_their_space_back(start_server: Start, connect_redis: Connect, remedy: str) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for _ in range(200):
        redis("LPUSH", "jobs", os.urandom(500_000))
    while redis("LLEN", "jobs") > 1:
        redis(*remedy.split())
    # The log keeps them for watches, within a bound of its own.
    until(lambda: bytes_in(server.data, "*.sst") < 16 * MiB, 60, "the space returns", every=0.2)
