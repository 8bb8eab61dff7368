"""CONFIG SET takes what works, what cannot change a result, and what already holds."""

import contextlib
import re
import select
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from support.api_keys import create
from support.pubsub import Sides, items, own_sides, read_to_the_end, subscribed
from support.real_redis import RealRedis, real_redis
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, is_error, log_lines, signed_in
from support.wait import until

NOT_SUPPORTED = "ERR CONFIG SET is not supported"
EVENTS = b"notify-keyspace-events"
# Like those of TLS, these would change what the server does, so they take only our value.
PROMISES = """bind port protected-mode maxclients maxmemory proto-max-bulk-len slowlog-log-slower-than
    client-output-buffer-limit client-query-buffer-limit maxmemory-clients loglevel"""
HOST_NAMES = (b"cluster-announce-hostname", b"cluster-announce-human-nodename")  # Only Redis checks their letters.

Pair = tuple[RespConnection, RespConnection, RealRedis]


@pytest.fixture
def redis(either: Sides, connect_redis: Connect) -> RespConnection:
    return connect_redis(either.sending)


@pytest.mark.parametrize(
    ("name", "value", "wanted"),
    [
        ("hash-max-ziplist-entries", "1000", b"1000"),
        ("hash-max-listpack-value", "1kb", b"1024"),
        ("list-max-listpack-size", "-1", b"-1"),
        ("lazyfree-lazy-user-del", "YES", b"yes"),
        ("appendfsync", "no", b"no"),
        ("save", "9000 1", b"9000 1"),
        ("save", "", b""),
        ("maxmemory-policy", "noeviction", b"noeviction"),
        ("requirepass", "", b""),
        ("masterauth", "", b""),
        ("latency-tracking-info-percentiles", "50 99.5", b"50 99.5"),
        ("acl-pubsub-default", "AllChannels", b"allchannels"),
    ],
)
def test_every_process_shows_what_was_set(
    either: Sides, redis: RespConnection, connect_redis: Connect, name: str, value: str, wanted: bytes
) -> None:
    assert redis("CONFIG", "SET", name.upper(), value) == "OK"
    assert redis("CONFIG", "GET", name) == [name.encode(), wanted]
    other = connect_redis(either.listening)
    until(lambda: other("CONFIG", "GET", name) == [name.encode(), wanted], 20, "the other process has the setting")


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("no-such 1", "ERR Unknown option or number of arguments for CONFIG SET - 'no-such'"),
        ("repl-no-such 1", "ERR Unknown option or number of arguments for CONFIG SET - 'repl-no-such'"),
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


def shown(redis: RespConnection, *patterns: object) -> dict[bytes, bytes]:
    words = redis("CONFIG", "GET", *patterns)
    return dict(zip(words[::2], words[1::2], strict=True))


@pytest.fixture
def fresh_pair(connect_redis: Connect, tmp_path: Path) -> Iterator[Pair]:
    """These are our server and Redis, for a test that changes all their settings."""
    with own_sides() as sides, real_redis(tmp_path) as peer:
        yield connect_redis(sides.sending), connect_redis(peer), peer


def test_every_value_that_we_show_can_be_set(fresh_pair: Pair) -> None:
    ours, theirs, _ = fresh_pair
    values = shown(ours, "*") | {name: value for one in shown(theirs, "*") for name, value in shown(ours, one).items()}
    assert values[b"requirepass"] == values[b"masterauth"] == b""
    assert {name for name, value in values.items() if ours("CONFIG", "SET", name, value) != "OK"} == set()
    assert shown(ours, *values) == values


@pytest.mark.slow
def test_every_setting_of_redis_is_taken_unless_it_is_a_promise(fresh_pair: Pair) -> None:
    """It then has the values, the errors and the aliases of Redis."""
    ours, theirs, peer = fresh_pair
    if peer.version > (7, 2):
        pytest.skip("later versions have more settings")
    settings = {
        name: value
        for name, value in shown(theirs, "*").items()
        if name.decode() not in PROMISES.split() and not name.startswith(b"tls-")
        if theirs("CONFIG", "SET", name, value) == "OK"
    }
    assert len(settings) > 120
    answers = ours.pipeline([("MULTI",), *(("CONFIG", "SET", *one) for one in settings.items() if one[0] != EVENTS)])
    assert set(answers[1:]) == {"QUEUED"} and ours("EXEC") == ["OK"] * (len(settings) - 1)
    assert shown(ours, *settings) == settings
    for name, value in settings.items():
        for wrong in ("x y", -(2**40)):
            our, their = (one("CONFIG", "SET", name, wrong) for one in (ours, theirs))
            if is_error(our, NOT_SUPPORTED) or name in (EVENTS, *HOST_NAMES):
                continue
            assert our == their or (peer.version < (7, 2) and is_error(our) and is_error(their)), name
        assert theirs("CONFIG", "SET", name, value) == "OK"
    for name, value in settings.items():
        other = {b"yes": b"no", b"no": b"yes"}.get(value, b"7")
        before = shown(ours, *settings), shown(theirs, *settings)
        if not re.search(b"ziplist|slave|lua", name) or is_error(ours("CONFIG", "SET", name, other), NOT_SUPPORTED):
            continue
        assert theirs("CONFIG", "SET", name, other) == "OK"
        our, their = (
            shown(one, *settings).items() - old.items() for one, old in zip((ours, theirs), before, strict=True)
        )
        assert our == their, name


def test_two_spellings_are_one_setting(redis: RespConnection) -> None:
    old, new = "zset-max-ziplist-entries", "zset-max-listpack-entries"
    for *words, value in ((old, 77), (new, 78), (new, 1, old, 79)):
        assert redis("CONFIG", "SET", *words, value) == "OK"
        assert shown(redis, "zset-max-*-entries") == {old.encode(): b"%d" % value, new.encode(): b"%d" % value}


def test_info_agrees_with_appendonly(redis: RespConnection) -> None:
    for word, figure in (("yes", b"1"), ("no", b"0")):
        assert redis("CONFIG", "SET", "appendonly", word) == "OK"
        assert b"aof_enabled:" + figure in redis("INFO", "persistence")


def test_inside_multi_it_needs_the_exec(either: Sides, redis: RespConnection, connect_redis: Connect, key: str) -> None:
    name, other = b"maxmemory-samples", connect_redis(either.sending)
    change = [("MULTI",), ("CONFIG", "SET", name, 9), ("CONFIG", "SET", name, "x"), ("CONFIG", "GET", name)]
    assert redis("CONFIG", "SET", name, 8) == "OK"
    assert redis.pipeline([*change, ("DISCARD",), ("CONFIG", "GET", name)])[-1] == [name, b"8"]
    assert redis.pipeline([("WATCH", key), ("SET", key, 1), *change, ("EXEC",)])[-1] == NULL_ARRAY
    assert shown(redis, name) == shown(other, name) == {name: b"8"}
    done, mistake, seen, count = redis.pipeline([*change, ("INCR", key), ("EXEC",)])[-1]
    assert (done, is_error(mistake, "ERR CONFIG SET failed"), seen, count) == ("OK", True, [name, b"9"], 2)
    assert shown(other, name) == {name: b"9"}
    far = connect_redis(either.listening)
    until(lambda: shown(far, name) == {name: b"9"}, 20, "the other process has the setting")


def test_a_password_cannot_be_removed_and_multi_needs_the_permission(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    admin, user = (create(tmp_path / "keys", "--allow", rights) for rights in ("admin", "read,write"))
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    redis = signed_in(connect_redis(server), admin)
    assert_error(redis("CONFIG", "SET", "requirepass", ""), NOT_SUPPORTED)
    change = [("MULTI",), ("CONFIG", "SET", "timeout", 5), ("EXEC",)]
    assert_error(signed_in(connect_redis(server), user).pipeline(change)[-1][0], "NOPERM")
    assert shown(redis, "requirepass", "timeout") == {b"timeout": b"0"}


def test_a_promise_that_does_not_hold_is_refused(own_pair: Sides, connect_redis: Connect) -> None:
    redis = connect_redis(own_pair.sending)
    before = redis("CONFIG", "GET", "*")
    promises = ["min-replicas-to-write 1", "slowlog-max-len 5", "loglevel nothing", "oom-score-adj yes"]
    promises += [] if own_pair.is_one else ["maxmemory 1gb", "maxmemory-policy allkeys-lru"]
    for words in (*promises, "requirepass s3cret", "masterauth s3cret"):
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
def timeout_of(either: Sides, seconds: int) -> Iterator[None]:
    def change(value: int) -> None:
        with RespConnection(either.sending.redis_address) as redis:
            assert redis("CONFIG", "SET", "timeout", value) == "OK"

    change(seconds)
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
    with timeout_of(either, seconds=1):
        busy = connect_redis(either.listening)
        until(lambda: busy("PING") == "PONG" and select.select([idle.socket], [], [], 0)[0], 20, "the idle one closes")
        assert busy("BLPOP", f"{key}:nothing", 2.5) == NULL_ARRAY
        assert busy("PING") == "PONG"
    assert read_to_the_end(idle) == b""
    assert connect_redis(either.listening)("RPUSH", key, "job") == 1
    assert waiter.read() == [key.encode(), b"job"]
    assert subscriber("PING") == [b"pong", b""]
    until(lambda: "rpush" in monitor.read().lower(), 20, "the monitor shows the push", every=0)


@pytest.mark.slow
def test_a_push_counts_as_traffic(either: Sides, connect_redis: Connect, key: str) -> None:
    """Two idle connections time out, one after the other, while this one only receives invalidations."""
    tracking = connect_redis(either.listening)
    assert not is_error(tracking("HELLO", 3)) and tracking("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", key) == "OK"
    writer = connect_redis(either.listening)

    def writes_until_closed(idle: RespConnection) -> bool:
        assert writer("SET", key, 1) == "OK" and items(tracking.read())[0] == b"invalidate"
        return bool(select.select([idle.socket], [], [], 0)[0])

    with timeout_of(either, seconds=3):
        for _ in range(2):
            until(partial(writes_until_closed, connect_redis(either.listening)), 30, "the idle one closes")
        read_to_the_end(tracking)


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
