"""Scripts may call each of our commands that Redis allows them."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import create
from support.pubsub import own_sides, subscribed
from support.real_redis import real_redis
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, is_error, log_lines, signed_in
from support.wait import until

CALL = "return redis.pcall(unpack(ARGV))"
BUSY_SCRIPT = "for i = 1, 3e6 do end"


def sample_calls(peer: RespConnection) -> Iterator[tuple[list[bytes], bool]]:
    """Gives a call of each command and subcommand of the peer, and whether its scripts may send it."""
    for command in peer("COMMAND"):
        for name, arity, flags, *_ in command[9] or [command]:
            words = name.split(b"|")
            yield words + [b"1"] * (abs(arity) - len(words)), "noscript" not in flags


def test_the_rule_is_that_of_the_peer(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    redis = connect_redis(start_server(*REDIS_PORT))
    with real_redis(tmp_path) as peer:
        calls = list(sample_calls(connect_redis(peer)))
    assert len(calls) > 300
    calls = [(call, is_allowed) for call, is_allowed in calls if call[0] != b"cluster"]  # These only get an error here.
    wrong = []
    for call, is_allowed in calls:
        answer = redis("EVAL", CALL, 0, *call)
        if is_error(answer, "ERR Unknown Redis command"):
            assert_error(redis(*call), "ERR unknown")
        elif is_error(answer, "ERR This Redis command is not allowed") == is_allowed:
            wrong.append((call, is_allowed))
    # Before 7.2, Redis also keeps WAIT and the blocking commands from scripts.
    assert [call for call, is_allowed in wrong if is_allowed or peer.version >= (7, 2)] == []


@pytest.mark.parametrize(
    "command",
    ["command", "command count", "command info get", "command getkeys get a", "wait 0 0", "readonly", "client help"],
)
def test_a_script_gets_the_answer_of_a_client(redis: RespConnection, command: str) -> None:
    assert redis("EVAL", CALL, 0, *command.split()) == redis(*command.split())


@pytest.mark.parametrize("run", ["EVAL", "EVAL_RO"])
def test_pubsub_counts_the_subscribers_of_all_processes(connect_redis: Connect, run: str) -> None:
    expected = {
        "numsub news none": [b"news", 2, b"none", 0],
        "channels": [b"news", b"sport"],
        "channels s*": [b"sport"],
        "numpat": 1,
        "shardnumsub part": [b"part", 1],
        "shardchannels": [b"part"],
    }
    with own_sides() as sides:
        for subscription in "subscribe news sport", "psubscribe n*", "ssubscribe part":
            subscribed(connect_redis(sides.listening), *subscription.split())
        subscribed(connect_redis(sides.sending), "subscribe", "news")
        redis = connect_redis(sides.sending)
        assert {asked: redis(run, CALL, 0, "pubsub", *asked.split()) for asked in expected} == expected


def test_a_script_reads_and_resets_the_slow_log(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--slow-log", "1ms"))
    redis("EVAL", BUSY_SCRIPT, 0)
    assert BUSY_SCRIPT in str(redis("EVAL", CALL, 0, "slowlog", "get"))
    assert redis("EVAL", "redis.call('slowlog', 'reset') return redis.call('slowlog', 'len')", 0) == 0
    assert BUSY_SCRIPT not in str(redis("SLOWLOG", "GET"))


def test_a_script_has_only_the_permissions_of_its_client(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    def call(api_key: str, command: str) -> Any:
        return signed_in(connect_redis(server), api_key)("EVAL", CALL, 0, *command.split())

    keys = tmp_path / "keys"
    admin = create(keys, "--allow", "read,script,admin")
    shop = create(keys, "--allow", "read,script", "--prefix", "shop:")
    exporter = create(keys, "--allow", "script,metrics")
    server = start_server(*REDIS_PORT, "--keys", keys, "--slow-log", "1ms")
    signed_in(connect_redis(server), admin)("EVAL", BUSY_SCRIPT, 0)
    subscribed(signed_in(connect_redis(server), admin), "subscribe", "shop:news", "bank:news")
    assert call(shop, "pubsub channels") == [b"shop:news"]
    for command in "pubsub numsub shop:news bank:news", "slowlog get", "slowlog len", "slowlog reset":
        assert_error(call(shop, command), "NOPERM")
    for command in "pubsub channels", "pubsub numpat", "slowlog reset":
        assert_error(call(exporter, command), "NOPERM")
    assert {len(entry[3]) for entry in call(exporter, "slowlog get")} == {1}
    assert call(admin, "slowlog reset") == "OK"
    until(lambda: "slowlog reset" in str(log_lines(server)), 10, "the audit log has the reset")
