"""Commands that few applications send. Where the distribution's Redis has them, it gives the expected answers."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.api_keys import create
from support.real_redis import real_redis
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, signed_in
from support.wait import until

SEQUENCES = {
    "role": ["ROLE"],
    "reply": [
        *("CLIENT REPLY SKIP", "INCR n", "INCR n", "CLIENT REPLY OFF", "INCR n", "FLY", "CLIENT REPLY SKIP", "INCR n"),
        *("INCR n", "CLIENT REPLY ON", "CLIENT REPLY SKIP", "BLPOP list 0.01", "CLIENT REPLY x", "GET n"),
    ],
    "select-in-script": [
        "SET k zero",
        """EVAL "redis.call('select', 2) redis.call('set', KEYS[1], 'two') return redis.call('get', 'k')" 1 k""",
        *("GET k", """EVAL "return redis.call('get', 'k')" 0""", "SELECT 2", "GET k"),
    ],
    "flush-in-script": [
        *("SET k 0", "SELECT 1", "SET k 1", "SELECT 12", "SET k 12"),
        """EVAL "redis.call('flushdb') return redis.call('dbsize')" 0""",
        *("SELECT 1", "GET k", """EVAL "return redis.call('flushall')" 0""", "GET k", "SELECT 0", "GET k"),
    ],
    "info-in-script": ["""EVAL "return redis.call('info', 'replication'):match('role:%a+')" 0"""],
    "unblock-nobody": ["CLIENT UNBLOCK 99999", "CLIENT UNBLOCK x", "CLIENT UNBLOCK 1 x"],
}


@pytest.fixture
def both(start_server: Start, connect_redis: Connect, tmp_path: Path) -> Iterator[list[RespConnection]]:
    with real_redis(tmp_path) as theirs:
        yield [connect_redis(start_server(*REDIS_PORT, "--redis-allow-flush")), connect_redis(theirs)]


@pytest.mark.parametrize("name", SEQUENCES)
def test_the_answers_are_those_of_redis(both: list[RespConnection], name: str) -> None:
    for redis in both:
        redis.send("\r\n".join([*SEQUENCES[name], "QUIT\r\n"]).encode())
    assert both[0].rest() == both[1].rest()


def test_approximate_trimming_keeps_about_as_many_events_as_redis(both: list[RespConnection]) -> None:
    kinds = ("added name test", "waiting", "active prev waiting", "completed returnvalue null prev active")
    events = [["event", *kind.split(), "jobId", job] for job in range(31) for kind in kinds]
    commands = [("XADD", "events", "MAXLEN", "~", 20, f"1-{i}", *event) for i, event in enumerate(events)]
    ours, theirs = (redis.pipeline([*commands, ("XLEN", "events")])[-1] for redis in both)
    assert abs(ours - theirs) <= 1


def test_an_api_key_unblocks_only_its_own_connections(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    own, foreign = (create(tmp_path / "keys", "--allow", "read,write,delete") for _ in range(2))
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    worker, owner, other = (signed_in(connect_redis(server), key) for key in (own, own, foreign))
    number, answers = worker("CLIENT", "ID"), []
    for reason in ("TIMEOUT", "ERROR"):
        worker.send(encode("BLPOP", "jobs", 0))
        until(lambda: b"blocked_clients:1" in owner("INFO", "clients"), 10, "the worker waits")
        assert other("CLIENT", "UNBLOCK", number) == 0
        until(lambda reason=reason: owner("CLIENT", "UNBLOCK", number, reason), 10, "the worker sleeps")
        answers.append(worker.read())
    assert answers[0] == NULL_ARRAY
    assert_error(answers[1], "UNBLOCKED")
    assert owner.pipeline([("RPUSH", "jobs", "a"), ("LLEN", "jobs")]) == [1, 1]


def test_a_script_flushes_only_what_its_api_key_may_delete(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    writer = create(tmp_path / "keys", "--allow", "read,write,script")
    cleaner = create(tmp_path / "keys", "--allow", "delete,script", "--prefix", "cache:")
    redis = signed_in(connect_redis(start_server(*REDIS_PORT, "--keys", tmp_path / "keys")), writer)
    redis.pipeline([("SELECT", 255), ("MSET", "cache:a", 1, "job", 1)])
    assert_error(redis("EVAL", "return redis.call('flushall')", 0), "NOPERM")
    assert signed_in(redis, cleaner)("EVAL", "return redis.call('flushall')", 0) == "OK"
    assert signed_in(redis, writer)("KEYS", "*") == [b"job"]


def test_hscan_without_values(redis: RespConnection, key: str) -> None:
    assert redis("HSET", key, "a", 1, "b", 2) == 2
    assert redis("HSCAN", key, 0, "NOVALUES") == [b"0", [b"a", b"b"]]
    assert_error(redis("SCAN", 0, "NOVALUES"), "ERR")


def test_xread_of_the_last_entry(redis: RespConnection, key: str) -> None:
    assert redis("XREAD", "STREAMS", key, "+") == NULL_ARRAY
    for entry in (b"1-0", b"2-0", b"3-0"):
        redis("XADD", key, entry, "f", "v")
        assert redis("XREAD", "COUNT", 5, "STREAMS", key, "+") == [[key.encode(), [[entry, [b"f", b"v"]]]]]


@pytest.mark.parametrize("name", ["BGSAVE", "LASTSAVE"])
def test_saving_names_the_backup(redis: RespConnection, name: str) -> None:
    assert_error(redis(name), "ERR", "armazem backup")
