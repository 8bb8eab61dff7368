"""CONFIG SET takes what works, what cannot change a result, and what already holds."""

import contextlib
import select
from collections.abc import Iterator

import pytest

from support.pubsub import Sides, own_sides, read_to_the_end, subscribed
from support.real_redis import RealRedis
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import Connect, assert_error, is_error, log_lines
from support.wait import until

NOT_SUPPORTED = "ERR CONFIG SET is not supported"


@pytest.fixture
def redis(either: Sides, connect_redis: Connect) -> RespConnection:
    return connect_redis(either.sending)


@pytest.mark.parametrize(
    ("name", "value", "shown"),
    [
        ("hash-max-ziplist-entries", "1000", b"1000"),
        ("hash-max-listpack-value", "1kb", b"1024"),
        ("list-max-listpack-size", "-1", b"-1"),
        ("lazyfree-lazy-user-del", "YES", b"yes"),
        ("appendfsync", "no", b"no"),
        ("save", "9000 1", b"9000 1"),
        ("save", "", b""),
        ("maxmemory-policy", "noeviction", b"noeviction"),
    ],
)
def test_every_process_shows_what_was_set(
    either: Sides, redis: RespConnection, connect_redis: Connect, name: str, value: str, shown: bytes
) -> None:
    assert redis("CONFIG", "SET", name.upper(), value) == "OK"
    assert redis("CONFIG", "GET", name) == [name.encode(), shown]
    other = connect_redis(either.listening)
    until(lambda: other("CONFIG", "GET", name) == [name.encode(), shown], 20, "the other process has the setting")


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("no-such 1", "ERR Unknown option or number of arguments for CONFIG SET - 'no-such'"),
        ("timeout soon", "argument 'timeout') - argument couldn't be parsed into an integer"),
        ("timeout -1", "argument must be between 0 and 2147483647 inclusive"),
        ("LFU-LOG-FACTOR 3", "argument 'LFU-LOG-FACTOR') - duplicate parameter"),
        ("timeout", "ERR syntax error"),
    ],
)
def test_a_mistake_changes_nothing(redis: RespConnection, words: str, error: str) -> None:
    assert redis("CONFIG", "SET", "lfu-log-factor", 7) == "OK"
    assert_error(redis("CONFIG", "SET", "lfu-log-factor", 8, *words.split()), "ERR", error)
    assert redis("CONFIG", "GET", "lfu-log-factor")[1] == b"7"


def test_each_setting_that_is_taken_has_the_values_and_errors_of_redis(
    real_peer: RealRedis, connect_redis: Connect
) -> None:
    theirs, compared = connect_redis(real_peer), 0
    settings = theirs("CONFIG", "GET", "*")
    with own_sides() as sides:
        ours = connect_redis(sides.sending)
        taken = []
        for name, value in zip(settings[::2], settings[1::2], strict=True):
            our = ours("CONFIG", "SET", name, "x y")
            if is_error(our, NOT_SUPPORTED) or is_error(our, "ERR Unknown") or name == b"notify-keyspace-events":
                continue
            taken += [name, value]
            for wrong in ("x y", -(2**40)):
                our, their = (one("CONFIG", "SET", name, wrong) for one in (ours, theirs))
                assert is_error(our) and is_error(their), name
                assert our == their or real_peer.version != (7, 2), name
            compared += 1
        assert ours("CONFIG", "SET", *taken) == "OK"
        assert sorted(ours("CONFIG", "GET", *taken[::2])) == sorted(taken)
    assert compared > 60


def test_a_promise_that_does_not_hold_is_refused(own_pair: Sides, connect_redis: Connect) -> None:
    redis = connect_redis(own_pair.sending)
    before = redis("CONFIG", "GET", "*")
    for words in ("maxmemory 1gb", "maxmemory-policy allkeys-lru", "requirepass s3cret", "min-replicas-to-write 1"):
        answer = redis("CONFIG", "SET", "hz", 99, *words.split())
        assert_error(answer, NOT_SUPPORTED, words.split()[0])
        assert "s3cret" not in answer.text
    assert redis("CONFIG", "SET", "maxmemory", "0mb", "min-replicas-to-write", 0, "databases", 256) == "OK"
    assert redis("CONFIG", "GET", "*") == before


def test_a_setting_without_effect_is_logged_once(connect_redis: Connect) -> None:
    with own_sides() as sides:
        assert connect_redis(sides.sending).pipeline([("CONFIG", "SET", "hz", hz) for hz in (20, 30)]) == ["OK"] * 2
        sides.sending.stop()
        assert len(log_lines(sides.sending, setting="hz")) == 1


@contextlib.contextmanager
def timeout_of_a_second(either: Sides) -> Iterator[None]:
    def change(seconds: int) -> None:
        with RespConnection(either.sending.redis_address) as redis:
            assert redis("CONFIG", "SET", "timeout", seconds) == "OK"

    change(1)
    try:
        yield
    finally:
        change(0)


@pytest.mark.slow
def test_timeout_closes_only_idle_connections(either: Sides, connect_redis: Connect, key: str) -> None:
    subscriber = subscribed(connect_redis(either.listening), "SUBSCRIBE", key)
    monitor, waiter, idle = (connect_redis(either.listening) for _ in range(3))
    assert monitor("MONITOR") == "OK"
    waiter.send(encode("BLPOP", key, 0))
    with timeout_of_a_second(either):
        busy = connect_redis(either.listening)
        until(lambda: busy("PING") == "PONG" and select.select([idle.socket], [], [], 0)[0], 20, "the idle one closes")
        assert busy("BLPOP", f"{key}:nothing", 2.5) == NULL_ARRAY
        assert busy("PING") == "PONG"
    assert read_to_the_end(idle) == b""
    assert connect_redis(either.listening)("RPUSH", key, "job") == 1
    assert waiter.read() == [key.encode(), b"job"]
    assert subscriber("PING") == [b"pong", b""]
    until(lambda: "rpush" in monitor.read().lower(), 20, "the monitor shows the push", every=0)


def test_what_clients_ask_of_a_single_server(redis: RespConnection, real_peer: RealRedis) -> None:
    assert_error(redis("CLUSTER", "INFO"), "ERR This instance has cluster support disabled")
    assert redis.pipeline([("CLIENT", "NO-EVICT", "on"), ("ACL", "WHOAMI")]) == ["OK", b"default"]
    assert isinstance(redis("MODULE", "LIST"), list)
    assert_error(redis("CLIENT", "NO-EVICT", "perhaps"), "ERR syntax error")
    is_old_redis = redis.socket.getpeername() == real_peer.redis_address and real_peer.version < (7, 2)
    assert is_old_redis or redis("CLIENT", "NO-TOUCH", "on") == "OK"


def test_client_reply_does_not_silence_confirmations(redis: RespConnection, key: str) -> None:
    redis.send(encode("CLIENT", "REPLY", "OFF") + encode("SUBSCRIBE", key) + encode("UNSUBSCRIBE"))
    redis.send(encode("ECHO", "silent") + encode("CLIENT", "REPLY", "ON"))
    confirmations = [[b"subscribe", key.encode(), 1], [b"unsubscribe", key.encode(), 0]]
    assert list(iter(redis.read, "OK")) == confirmations
