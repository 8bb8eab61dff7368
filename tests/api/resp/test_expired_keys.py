"""A key that was read as expired, or that was deleted, does not come back."""

from collections.abc import Callable
from pathlib import Path

import pytest

from support.client import Client
from support.commands import finish, start, url_of
from support.renewals import LISTS, READS_BY_KEY, RENEWAL_LEAD_MS, reads_that_miss
from support.resp import NULL
from support.resp_checks import REDIS_PORT, Connect, Start, fill
from support.server import Server
from support.slow_disk import slow_syncs
from support.watching import wait_for_a_sweep

MakeClient = Callable[[Server], Client]


@pytest.mark.slow
def test_no_read_misses_a_key_that_is_being_renewed(
    start_server: Start, connect_redis: Connect, make_client: MakeClient
) -> None:
    server = start_server(*REDIS_PORT)
    wait_for_a_sweep(server, make_client(server))  # The first sweep has a sync of its own.
    assert connect_redis(server)("SET", "session", "1", "PX", 8000) == "OK"
    with slow_syncs(server, RENEWAL_LEAD_MS + 500):
        assert reads_that_miss(server, "session", READS_BY_KEY | LISTS) == []


@pytest.mark.slow
def test_an_import_does_not_undo_a_delete(
    start_server: Start, connect_redis: Connect, make_client: MakeClient, tmp_path: Path
) -> None:
    server = start_server(*REDIS_PORT, "--clock-trusted-after", "0")
    redis = connect_redis(server)
    fill(redis, ["del", "getdel", "renamed", "expire"])
    assert redis("SADD", "srem", "a") == 1
    assert finish(start("export", "--url", url_of(server), "--to", tmp_path / "export")).code == 0
    deletes = [("DEL", "del"), ("GETDEL", "getdel"), ("RENAME", "renamed", "new"), ("EXPIRE", "expire", 0)]
    assert redis.pipeline([*deletes, ("SREM", "srem", "a")]) == [1, b"1", "OK", 1, 1]
    server.stop()
    server.args += ["--test-clock-offset", "10m"]
    wait_for_a_sweep(server.restart(), make_client(server))
    imported = finish(start("import", "--url", url_of(server), tmp_path / "export"))
    assert imported.code == 0, imported
    assert connect_redis(server)("KEYS", "*") == [b"new"]


@pytest.mark.slow
def test_a_key_that_a_wrong_clock_hides_can_be_deleted(
    start_server: Start, connect_redis: Connect, make_client: MakeClient
) -> None:
    server = start_server(*REDIS_PORT)
    names = ("del", "unlink", "getdel", "set", "sinterstore", "prefix/a", "kept")
    writes = [("SET", name, "1", "EX", 3600) for name in names]
    assert set(connect_redis(server).pipeline([*writes, ("SELECT", 1), *writes])) == {"OK"}
    wait_for_a_sweep(server, make_client(server))
    server.stop()

    ahead = start_server(*REDIS_PORT, "--test-clock-offset", "2h", data=server.data)
    redis = connect_redis(ahead)
    assert redis.pipeline([("DEL", "del"), ("UNLINK", "unlink"), ("GETDEL", "getdel")]) == [0, 0, NULL]
    assert redis.pipeline([("SET", "set", "2", "EXAT", 1), ("SINTERSTORE", "sinterstore", "absent")]) == ["OK", 0]
    assert redis.pipeline([("SELECT", 1), ("FLUSHDB",)]) == ["OK", "OK"]
    assert make_client(ahead).request("DELETE", "/store?prefix=prefix/").json()["deleted"] == 0
    ahead.stop()

    redis = connect_redis(server.restart())
    assert redis.pipeline([("KEYS", "*"), ("SELECT", 1), ("KEYS", "*")]) == [[b"kept"], "OK", []]
