"""An export of one server shows one moment."""

import subprocess
from pathlib import Path

import pytest

from support.commands import finish, start, url_of
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start

LISTS = "a-waiting", "b-small", "c-done"


@pytest.mark.slow
def test_jobs_that_move_meanwhile_are_where_they_were(start_server: Start, tmp_path: Path) -> None:
    source, target = start_server(*REDIS_PORT), start_server(*REDIS_PORT)
    with RespConnection(source.redis_address) as redis:
        for name, thousands, size in zip(LISTS, (20, 1, 20), (1000, 100, 1000), strict=True):
            for _ in range(thousands):
                redis("RPUSH", name, *[bytes(size)] * 1000)
        redis.pipeline([("SET", "0-first", bytes(500_000)), ("SET", "z-deleted", 1)])
        # The export stands still while nobody reads its output.
        with start("export", "--url", url_of(source), "--to", "-", stderr=subprocess.DEVNULL, text=False) as export:
            pieces = [export.stdout.read(1)]
            redis.pipeline([("DEL", "z-deleted"), ("SET", "z-new", 1)])
            while pieces[-1]:
                redis.pipeline([("LMOVE", LISTS[0], name, "LEFT", "RIGHT") for name in LISTS[1:]])
                pieces.append(export.stdout.read(500_000))
    assert export.returncode == 0
    (tmp_path / "export").write_bytes(b"".join(pieces))
    assert finish(start("import", "--url", url_of(target), "--from", tmp_path / "export")).code == 0
    with RespConnection(target.redis_address) as copy:
        assert [copy("LLEN", name) for name in LISTS] == [20_000, 1000, 20_000]
        assert copy("KEYS", "z-*") == [b"z-deleted"]
