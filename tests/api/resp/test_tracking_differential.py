"""CLIENT TRACKING where it is as in Redis. Each test also runs on a real Redis, which so confirms what it expects."""

import random
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.pubsub import Sides, items, own_sides, subscribed
from support.real_redis import real_redis
from support.resp import RespConnection, Typed, encode
from support.resp_checks import Connect, assert_error, fill
from support.tracking import CHANNEL, EVERYTHING, Tracking, names_in
from support.wait import until

Track = Callable[..., Tracking]


@pytest.fixture(scope="module")
def ours() -> Iterator[Sides]:
    with own_sides() as sides:
        yield sides


@pytest.fixture(scope="module", params=["armazem", "redis"])
def sides(request: pytest.FixtureRequest, ours: Sides, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sides]:
    if request.param == "armazem":
        yield ours
    else:
        with real_redis(tmp_path_factory.mktemp("redis")) as peer:
            yield Sides(peer, peer)


@pytest.fixture
def writer(sides: Sides, connect_redis: Connect) -> RespConnection:
    """The writes of earlier tests have passed the feed."""
    connection = connect_redis(sides.sending)
    Tracking(connect_redis(sides.listening)).so_far(connection)
    return connection


@pytest.fixture
def track(sides: Sides, connect_redis: Connect) -> Track:
    return lambda *options: Tracking(connect_redis(sides.listening), *options)


def test_a_key_is_invalidated_once_for_each_read(track: Track, writer: RespConnection) -> None:
    client, names = track(), [b"plain", b"", b"\0\xff\r\n"]
    for _ in range(2):
        client("MGET", *names)
        for name in [*names, b"unread", *names]:
            writer("SET", name, 1)
        assert client.so_far(writer) == names


@pytest.mark.parametrize(
    ("read", "write"),
    [
        ("HGET K f", "HSET K f 1"),
        ("SINTERCARD 2 other K", "SADD K 1"),
        ("LLEN K", "RPUSH K 1"),
        ("ZSCORE K m", "ZADD K 1 m"),
        ("XREAD BLOCK 1 STREAMS K 0", "XADD K * f 1"),
        ("PFCOUNT K", "PFADD K 1"),
        ("TTL K", "SETBIT K 1 1"),
        ("EVAL_RO return(redis.call('get',ARGV[1])) 0 K", "INCR K"),
        ("EVAL return(redis.call('get',ARGV[1])) 0 K", "EVAL redis.call('incr',ARGV[1]) 0 K"),
    ],
)
def test_reads_of_every_kind(
    sides: Sides, track: Track, writer: RespConnection, key: str, read: str, write: str
) -> None:
    if "EVAL" in read and getattr(sides.listening, "version", (7, 2)) < (7, 2):
        pytest.skip("before 7.2, Redis tracks the declared keys of a script")
    client = track()
    for connection, line in ((client, read), (writer, write)):
        connection(*(key if word == "K" else word for word in line.split()))
    assert client.so_far(writer) == [key.encode()]


def test_a_change_inside_a_large_collection(track: Track, writer: RespConnection) -> None:
    client = track()
    writer("RPUSH", "large", *range(5000))
    client.so_far(writer)
    client("LINDEX", "large", 2500)
    writer("LSET", "large", 2500, 9999)
    assert client.so_far(writer) == [b"large"]


def test_an_expiry(track: Track, writer: RespConnection) -> None:
    client = track()
    writer("SET", "brief", 1, "PX", 300)
    while client("GET", "brief") == b"1":
        client.heard.clear()
        client.until(b"brief")


@pytest.mark.parametrize("flush", ["FLUSHDB", "MULTI,FLUSHDB,EXEC", "EVAL redis.call('flushdb') 0"])
def test_a_flush(sides: Sides, track: Track, writer: RespConnection, flush: str) -> None:
    client = track()
    client("SELECT", 1)
    writer.pipeline([("SELECT", 1), ("SET", "flushed", 1)])
    client.so_far(writer)
    client("GET", "flushed")
    writer.pipeline([line.split() for line in flush.split(",")])
    assert client.until(EVERYTHING, b"flushed") == [EVERYTHING if sides.is_one else b"flushed"]


@pytest.mark.parametrize(("mode", "word", "tracked"), [("OPTIN", "YES", b"acdg"), ("OPTOUT", "NO", b"befh")])
def test_caching_is_for_the_next_command_or_transaction(
    track: Track, writer: RespConnection, mode: str, word: str, tracked: bytes
) -> None:
    client = track(mode)
    lines = "*,GET a,GET b,*,MULTI,GET c,GET d,EXEC,GET e,MULTI,GET f,*,GET g,EXEC,GET h"
    client.pipeline([line.replace("*", f"CLIENT CACHING {word}").split() for line in lines.split(",")])
    fill(writer, "abcdefgh")
    assert client.so_far(writer) == [bytes([letter]) for letter in tracked]


def test_broadcast(track: Track, writer: RespConnection) -> None:
    client = track("BCAST", "PREFIX", "a:")
    assert client("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "b:") == "OK"
    for database, name in enumerate(["a:1", "c:1", "b:", "a", "a:1"]):
        writer.pipeline([("SELECT", database), ("SET", name, 1)])
    assert client.so_far(writer, "b:") == [b"a:1", b"b:", b"a:1"]


@pytest.mark.parametrize("mode", [(), ("BCAST",)], ids=["keys", "broadcast"])
def test_own_writes(track: Track, writer: RespConnection, mode: tuple[str, ...]) -> None:
    client = track(*mode)
    for line in ("GET own", "SET own 1", "PING"):
        client(*line.split())
    assert client.heard == [b"own"]
    assert client.so_far(writer) == [b"own"]

    client = track(*mode, "NOLOOP")
    for line in ("GET own", "SET own 2", "DEL own", "HSET own f 1", "DEL own"):
        client(*line.split())
    assert client.so_far(writer) == []
    client("GET", "own")
    writer("SET", "own", 3)
    assert client.so_far(writer) == [b"own"]


def test_a_blocked_client_hears_at_once(track: Track, writer: RespConnection) -> None:
    client = track("NOLOOP")
    client("GET", "blocked")
    client.connection.send(encode("BLPOP", "never", 0))
    writer("SET", "blocked", 1)
    assert client.until(b"blocked") == [b"blocked"]


@pytest.mark.parametrize("end", ["RESET", "CLIENT TRACKING OFF"])
def test_the_end_of_tracking(track: Track, writer: RespConnection, end: str) -> None:
    client, witness = track(), track()
    client.pipeline([("GET", "ended"), end.split(), ("HELLO", 3)])
    writer("SET", "ended", 1)
    witness.so_far(writer)
    assert (client("CLIENT", "GETREDIR"), client.heard) == (-1, [])


@pytest.mark.parametrize("protocol", [2, 3])
def test_redirect(sides: Sides, connect_redis: Connect, writer: RespConnection, protocol: int) -> None:
    target = connect_redis(sides.listening)
    target("HELLO", protocol)
    target_id = target("CLIENT", "ID")
    subscribed(target, "SUBSCRIBE", CHANNEL)
    for number in range(6):  # Some are on another thread than the target.
        reader, name = connect_redis(sides.listening), b"redirected-%d" % number
        assert reader("CLIENT", "TRACKING", "ON", "REDIRECT", target_id, "NOLOOP") == "OK"
        assert reader("CLIENT", "GETREDIR") == target_id
        reader("GET", name)
        fill(writer, ["unread", name])
        message = target.read()
        assert (names_in(message), isinstance(message, Typed)) == ([name], protocol == 3)


def test_a_target_that_has_gone(sides: Sides, connect_redis: Connect, track: Track, writer: RespConnection) -> None:
    target = connect_redis(sides.listening)
    target_id = target("CLIENT", "ID")
    client = track("REDIRECT", target_id)
    client("GET", "orphan")
    target.close()
    until(lambda: client("CLIENT", "LIST", "ID", target_id).value == b"txt:", 20, "the target has gone")
    writer("SET", "orphan", 1)
    assert items(client.connection.read()) == [b"tracking-redir-broken", target_id]
    assert b" flags=tR " in client("CLIENT", "INFO").value
    assert_error(client("CLIENT", "TRACKING", "ON", "REDIRECT", target_id), "ERR The client ID you want redirect to")


def random_subcommand(seeded: random.Random) -> list[str]:
    options = [
        "BCAST",
        "BCAST",
        "OPTIN",
        "optout",
        "NOLOOP",
        "PREFIX a",
        "PREFIX ab",
        "PREFIX b",
        "REDIRECT 0",
        "REDIRECT",
    ]
    tracking = " ".join(
        ["TRACKING", seeded.choice(["ON", "on", "ON", "OFF", "x"]), *seeded.sample(options, seeded.randrange(3))]
    )
    others = [
        "CACHING YES",
        "CACHING no",
        "CACHING x",
        "CACHING",
        "TRACKING",
        "GETREDIR",
        "TRACKING ON BCAST PREFIX cd PREFIX c",
    ]
    return ["CLIENT", *seeded.choice([tracking, tracking, seeded.choice(others)]).split()]


@pytest.mark.parametrize("protocol", [2, 3])
def test_random_options(
    ours: Sides, connect_redis: Connect, tmp_path: Path, seeded: random.Random, protocol: int
) -> None:
    def answers(client: Tracking, command: list[str]) -> list[Any]:
        return client.pipeline([command, ("CLIENT", "TRACKINGINFO")])

    with real_redis(tmp_path) as peer:
        mine, theirs = (Tracking(connect_redis(server)) for server in (ours.listening, peer))
        for client in (mine, theirs):
            client("HELLO", protocol)
        for _ in range(500):
            command = random_subcommand(seeded) if seeded.random() < 0.9 else ["PING"]
            if "BCAST" in command and "PREFIX" not in command:
                # Redis would list the empty prefix beside those that it covers.
                for client in (mine, theirs):
                    client("CLIENT", "TRACKING", "OFF")
            assert answers(mine, command) == answers(theirs, command), command
