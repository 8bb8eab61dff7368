"""Commands that are short, but make the store read or compare many bytes."""

import os
from pathlib import Path

import pytest

from support.api_keys import create
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, signed_in

pytestmark = pytest.mark.slow

NAMES = [f"large/{number}" for number in range(32)]


def store_large_values(redis: RespConnection) -> None:
    for name in NAMES:
        assert redis("SET", name, b"x" * MiB) == "OK"


def test_long_members_count_as_work(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    """Only the permission `script` lets a client hold up other writers for longer."""
    plain, trusted = (create(tmp_path / "keys", "--allow", rights) for rights in ("read,write", "read,write,script"))
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", "--value-max", "1MiB")
    redis, heavy = signed_in(connect_redis(server), plain), ("SINTERSTORE", "result", *["long"] * 1000)
    assert redis("SADD", "long", *(b"x" * 100_000 + end for end in (b"a", b"b"))) == 2
    assert redis("SINTERSTORE", "result", *["long"] * 100) == 2
    assert_error(redis(*heavy), "ERR the command exceeded its limit", "67108864", "permission 'script'")
    assert signed_in(redis, trusted)(*heavy) == 2


def test_values_have_64_mib_by_default(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis, value = connect_redis(server), os.urandom(64 * MiB)
    assert (redis("SET", "string", value), redis("RPUSH", "list", value)) == ("OK", 1)
    assert_error(redis("APPEND", "string", "x"), "ERR the value would have 67108865 bytes", "--value-max")
    server.kill()
    redis = connect_redis(server.restart())
    assert [answer == value for answer in (redis("GET", "string"), redis("BRPOP", "list", 1)[1])] == [True, True]
