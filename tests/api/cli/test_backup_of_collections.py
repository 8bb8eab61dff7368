"""`armazem doctor` and `armazem backup` with paged collections, while they are written and while they are removed."""

import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from support.commands import finish, start
from support.doctor import doctor
from support.large_collections import TYPES, content, fill, page_counts
from support.resp import RespConnection
from support.server import Server
from support.wait import until

Start = Callable[..., Server]


def back_up(data: Path, copy: Path) -> Path:
    done = finish(start("backup", "--data", data, "--to", copy))
    assert done.code == 0, done
    return copy


@pytest.mark.slow
def test_the_pages_of_expired_collections_are_removed_without_a_restart(start_server: Start) -> None:
    server = start_server("--redis-port", "0")
    with RespConnection(server.redis_address) as redis:
        for kind in TYPES:
            fill(redis, kind, kind, 500)
        assert page_counts(doctor("--data", server.data))[0] == len(TYPES)
        assert redis.pipeline([("PEXPIRE", kind, 50) for kind in TYPES]) == [1] * len(TYPES)
    until(lambda: page_counts(doctor("--data", server.data)) == (0, 0, 0), 60, "the end of the clean-up")


@pytest.mark.slow
@pytest.mark.parametrize("page_size", [64, 1900])
def test_a_backup_keeps_collections_and_finishes_their_clean_up(
    start_server: Start, tmp_path: Path, page_size: int
) -> None:
    options = ("--redis-port", "0", "--page-size", page_size)
    server = start_server(*options)
    with RespConnection(server.redis_address) as redis:
        for kind in TYPES:
            fill(redis, kind, kind, 1000)
        expected = [content(redis, kind) for kind in TYPES]
        live_pages = page_counts(doctor("--data", server.data))[1]
        fill(redis, "going", "zset", 10_000)
        fill(redis, "waiting", "hash", 1000)
    server.kill()
    # The sweep does not trust this clock, so it leaves the pages that are dropped now.
    ahead = start_server(*options, "--test-clock-offset", "1h", data=server.data)
    with RespConnection(ahead.redis_address) as redis:
        assert redis("DEL", "waiting", "going") == 2
    before = back_up(server.data, tmp_path / "before")
    collections, pages, waiting = page_counts(doctor("--data", before))
    assert (collections, pages - waiting) == (len(TYPES), live_pages)
    assert waiting > 100

    # Each server restores a backup that was taken while the one before it was cleaning up.
    data = before
    for generation in range(3):
        restored = start_server(*options, "--test-clock-offset", "1h", "--clock-trusted-after", "0s", data=data)

        def has_begun(data: Path = data, earlier: int = waiting) -> bool:
            return page_counts(doctor("--data", data))[2] < max(earlier, 1)

        until(has_begun, 60, "the clean-up to go on")
        if generation < 2:
            data = back_up(data, tmp_path / f"during-{generation}")
            restored.kill()
            _, pages, waiting = page_counts(doctor("--data", data))
            assert pages - waiting == live_pages
    until(lambda: page_counts(doctor("--data", data)) == (len(TYPES), live_pages, 0), 60, "the end of the clean-up")
    with RespConnection(restored.redis_address) as redis:
        assert [content(redis, kind) for kind in TYPES] == expected


@pytest.mark.slow
def test_writes_cause_no_finding(start_server: Start) -> None:
    server = start_server("--redis-port", "0", "--page-size", "64")
    stop = threading.Event()

    def write(redis: RespConnection) -> None:
        while not stop.is_set():
            for kind in TYPES:
                fill(redis, "next", kind, 100)
                redis("RENAME", "next", kind)
            redis("LTRIM", "list", 30, 60)

    with RespConnection(server.redis_address) as redis:
        fill(redis, "stays", "list", 100)
        writer = threading.Thread(target=write, args=(redis,))
        writer.start()
        try:
            counts = [page_counts(doctor("--data", server.data)) for _ in range(5)]
        finally:
            stop.set()
            writer.join()
    assert all(collections >= 1 for collections, _, _ in counts)
