"""kill -9 while the pages of deleted collections are removed: every page keeps an owner, and the clean-up goes on."""

import contextlib
from collections.abc import Callable
from pathlib import Path

import pytest

from support.doctor import doctor
from support.large_collections import TYPES, content, fill, page_counts
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, TINY_PAGES, Start
from support.slow_disk import slow_syncs
from support.wait import until

pytestmark = pytest.mark.slow

KILLS_IN_THE_MIDDLE = 3
ROUNDS_MAX = 40
DROPPING = [
    ("DEL", "doomed hash"),
    ("SET", "doomed set", 1),
    ("RENAME", "doomed set", "doomed zset"),
    ("LTRIM", "doomed list", 1, 0),
]


def log_bytes(data: Path) -> int:
    return len(max(data.glob("*.wal")).read_bytes().rstrip(b"\0"))


def log_grows(data: Path) -> Callable[[], bool]:
    """Without clients, only the sweep writes that much."""
    before = log_bytes(data)
    return lambda: abs(log_bytes(data) - before) > 10_000


def test_no_page_loses_its_owner(start_server: Start) -> None:
    server = start_server(*REDIS_PORT, *TINY_PAGES, "--clock-trusted-after", "0")
    with RespConnection(server.redis_address) as redis:
        for kind in TYPES:
            fill(redis, kind, kind, 300)
        expected = [content(redis, kind) for kind in TYPES]
    _, live_pages, _ = page_counts(doctor("--data", server.data))
    in_the_middle = 0
    for _ in range(ROUNDS_MAX):
        with RespConnection(server.redis_address) as redis:
            for kind in TYPES:
                fill(redis, f"doomed {kind}", kind, 3000)
            _, all_pages, _ = page_counts(doctor("--data", server.data))
            with slow_syncs(server, 300):  # Each step of the clean-up lasts long enough to be seen.
                assert redis.pipeline([*DROPPING, ("DEL", "doomed zset")]) == [1, "OK", "OK", "OK", 1]
                has_grown = log_grows(server.data)
                with contextlib.suppress(AssertionError):  # The clean-up may have ended before the first look.
                    until(has_grown, 3, "the clean-up begins")
                server.kill()
        collections, pages, waiting = page_counts(doctor("--data", server.data))
        assert (collections, pages - waiting) == (len(TYPES), live_pages)
        in_the_middle += waiting > 0 and pages < all_pages
        server.restart()
        until(lambda: page_counts(doctor("--data", server.data))[1] == live_pages, 60, "the clean-up ends", every=0.3)
        if in_the_middle == KILLS_IN_THE_MIDDLE:
            break
    assert in_the_middle == KILLS_IN_THE_MIDDLE
    with RespConnection(server.redis_address) as redis:
        assert [content(redis, kind) for kind in TYPES] == expected
        assert redis("DBSIZE") == len(TYPES)
