"""The setting notify-keyspace-events, and the events that no Redis command causes.

test_pubsub_differential.py compares the events of commands with those of Redis.
"""

import contextlib
from collections.abc import Iterator

import pytest

from support.client import Client
from support.pubsub import MARK, Sides, messages_until_mark, own_sides, subscribed
from support.resp import RespConnection
from support.resp_checks import Connect, assert_error
from support.wait import until

SETTING = "notify-keyspace-events"


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides() as made:
        yield made


@pytest.fixture
def writer(sides: Sides, connect_redis: Connect) -> RespConnection:
    return connect_redis(sides.sending)


def listen_with(classes: str, sides: Sides, connect_redis: Connect) -> RespConnection:
    subscriber = connect_redis(sides.listening)
    assert subscriber("CONFIG", "SET", SETTING, classes) == "OK"
    # A process that was stalled learns of the change later.
    wanted, other = subscriber("CONFIG", "GET", SETTING), connect_redis(sides.sending)
    until(lambda: other("CONFIG", "GET", SETTING) == wanted, 20, "the other process has the setting")
    return subscribed(subscriber, "PSUBSCRIBE", "__key*", MARK)


def events(subscriber: RespConnection, writer: RespConnection) -> list[tuple[str, str]]:
    return [(one[2].decode(), one[3].decode()) for one in messages_until_mark(subscriber, writer)]


@pytest.mark.parametrize(
    ("classes", "expected"),
    [
        ("", []),
        ("A", []),
        ("KE", []),
        ("Kg", [("__keyspace@0__:k", "del")]),
        ("E$", [("__keyevent@0__:set", "k")]),
    ],
)
def test_the_setting_chooses_the_events(
    sides: Sides, connect_redis: Connect, writer: RespConnection, classes: str, expected: list[tuple[str, str]]
) -> None:
    subscriber = listen_with(classes, sides, connect_redis)
    writer.pipeline([("SET", "k", 1), ("DEL", "k"), ("DEL", "k")])
    assert events(subscriber, writer) == expected


def test_an_expiry_is_announced_once(sides: Sides, connect_redis: Connect, writer: RespConnection) -> None:
    subscriber = listen_with("Egx", sides, connect_redis)
    writer.pipeline([("SELECT", 2), ("SET", b"session\xff", "", "PX", 50)])
    assert subscriber.read()[2:] == [b"__keyevent@2__:expire", b"session\xff"]
    assert subscriber.read()[2:] == [b"__keyevent@2__:expired", b"session\xff"]
    assert writer("DEL", b"session\xff") == 0
    assert events(subscriber, writer) == []


def test_writes_over_http_are_events(sides: Sides, connect_redis: Connect, writer: RespConnection) -> None:
    subscriber = listen_with("KA", sides, connect_redis)
    with contextlib.closing(Client(sides.sending.address)) as client:
        assert (client.put("page", b"1").status, client.delete("page").status) == (201, 204)
    assert events(subscriber, writer) == [("__keyspace@0__:page", "set"), ("__keyspace@0__:page", "del")]


def test_the_setting_lasts(connect_redis: Connect) -> None:
    with own_sides() as own:
        assert connect_redis(own.sending)("CONFIG", "SET", SETTING.upper(), "xEg") == "OK"
        own.listening.kill()
        own.listening.restart()
        assert connect_redis(own.listening)("CONFIG", "GET", SETTING) == [SETTING.encode(), b"gxE"]


def test_other_settings_and_classes_are_refused(writer: RespConnection) -> None:
    before = writer("CONFIG", "GET", SETTING)
    for classes in ("KE?", "KEm", "KEn"):
        assert_error(writer("CONFIG", "SET", SETTING, classes), "ERR CONFIG SET failed", "Invalid event class")
    assert_error(writer("CONFIG", "SET", "maxclients", 1), "ERR CONFIG SET is not supported")
    assert_error(writer("CONFIG", "SET", SETTING, "Kl", "maxclients", 1), "ERR CONFIG SET is not supported")
    assert_error(writer("CONFIG", "SET", SETTING), "ERR wrong number of arguments")
    assert_error(writer.pipeline([("MULTI",), ("CONFIG", "SET", SETTING, "Kl"), ("EXEC",)])[2], "EXECABORT")
    assert writer.pipeline([("MULTI",), ("CONFIG", "GET", SETTING), ("EXEC",)])[2] == [before]
