"""Beside a hostile client, every request of another succeeds. bench/hostile_client.py measures how long they take."""

import contextlib
from pathlib import Path

import pytest

from support.api_keys import bearer, create
from support.client import Client
from support.hostile_redis import OTHERS, SCRIPTS, prepare, under_attack
from support.resp_checks import REDIS_PORT, Connect, Start, signed_in

pytestmark = pytest.mark.slow

ATTACKS = {**OTHERS, **{name: SCRIPTS[name] for name in ("loop", "many-strings")}}
SMALL_LIMITS = ("--threads", "1", "--memory-budget", "128MiB", "--script-time", "20ms")


@pytest.mark.parametrize("name", ATTACKS)
def test_the_other_client_is_served(start_server: Start, connect_redis: Connect, tmp_path: Path, name: str) -> None:
    # With the permission `script`, a command on large collections may hold up others for seconds.
    uses_scripts = any(command in ATTACKS[name].wire for command in (b"EVAL", b"SCRIPT"))
    rights = "read,write,delete,script" if uses_scripts else "read,write,delete"
    hostile = create(tmp_path / "keys", "--allow", rights, "--prefix", "hostile:")
    ordinary = create(tmp_path / "keys", "--allow", "read,write,script")
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", *SMALL_LIMITS)
    redis, value = signed_in(connect_redis(server), ordinary), b"v" * 500_000
    prepare(redis)
    with under_attack(ATTACKS[name], server.redis_address, hostile), contextlib.closing(Client(server.address)) as http:
        for count in range(1, 4):
            assert redis("EVAL", "return redis.call('incr', KEYS[1])", 1, "count") == count
            assert redis.pipeline([("SET", "large", value), ("GET", "large")]) == ["OK", value]
            assert http.put("small", b"1", bearer(ordinary)).status in (200, 201)
