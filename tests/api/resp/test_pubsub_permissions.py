"""API keys and pub/sub: a channel is checked like a key's name, and a keyspace event like its key."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.api_keys import create, keys_command
from support.pubsub import messages_until_mark, read_to_the_end, subscribed
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, signed_in
from support.server import Server

SCOPES = {
    "all": ["read,write,delete,script", "admin"],
    "mine": ["read,write,script:mine/"],
    "reader": ["read"],
    "writer": ["write"],
}
OWN_MARK = b"mine/mark"
SignIn = Callable[[str], RespConnection]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Server, dict[str, str]]]:
    file = tmp_path_factory.mktemp("keys") / "keys.jsonl"
    keys = {name: create(file, *(f"--scope={one}" for one in scopes)) for name, scopes in SCOPES.items()}
    with contextlib.closing(Server(*REDIS_PORT, "--keys", file)) as server:
        yield server.start(), keys


@pytest.fixture
def sign_in(guarded: tuple[Server, dict[str, str]], connect_redis: Connect) -> SignIn:
    server, keys = guarded
    return lambda name: signed_in(connect_redis(server), keys[name])


@pytest.mark.parametrize("command", ["PUBLISH", "SPUBLISH"])
def test_publishing_needs_write(sign_in: SignIn, command: str) -> None:
    mine, in_script = sign_in("mine"), ("EVAL", "return redis.pcall(unpack(ARGV))", 0)
    assert isinstance(mine(command, "mine/quiet", 1), int)
    assert isinstance(mine(*in_script, command, "mine/quiet", 1), int)
    assert isinstance(sign_in("writer")(command, "quiet", 1), int)
    assert_error(sign_in("reader")(command, "quiet", 1), "NOPERM")
    for channel in ("theirs/a", "__keyspace@0__:mine/a", "__keyevent@0__:del"):
        assert_error(mine(command, channel, "mine/a"), "NOPERM")
        assert_error(mine(*in_script, command, channel, "mine/a"), "NOPERM")


@pytest.mark.parametrize("command", ["SUBSCRIBE", "SSUBSCRIBE", "PSUBSCRIBE"])
def test_subscribing_needs_read(sign_in: SignIn, command: str) -> None:
    subscribed(sign_in("mine"), command, "mine/a", "__keyspace@3__:mine/a", "__keyevent@0__:del")
    for name in ("a", "__keyevent@0__:del"):
        assert_error(sign_in("writer")(command, name), "NOPERM")
    for name in () if command == "PSUBSCRIBE" else ("theirs/a", "__keyspace@0__:theirs/a"):
        mine = sign_in("mine")
        assert_error(mine(command, "mine/a", name), "NOPERM")
        assert mine("PING") == "PONG"


def test_a_pattern_gets_only_what_its_key_may_read(sign_in: SignIn) -> None:
    everything = sign_in("all")
    assert_error(sign_in("mine")("CONFIG", "SET", "notify-keyspace-events", "KEA"), "NOPERM", "admin")
    assert everything("CONFIG", "SET", "notify-keyspace-events", "KEA") == "OK"
    subscriber = subscribed(sign_in("mine"), "PSUBSCRIBE", "*")
    for prefix in ("theirs/", "mine/"):
        everything.pipeline([("PUBLISH", f"{prefix}news", "mine/x"), ("SET", f"{prefix}key", 1)])
    assert [message[2:] for message in messages_until_mark(subscriber, everything, OWN_MARK)] == [
        [b"mine/news", b"mine/x"],
        [b"__keyspace@0__:mine/key", b"set"],
        [b"__keyevent@0__:set", b"mine/key"],
    ]


def test_a_channel_that_a_key_may_not_read_cannot_close_its_patterns(sign_in: SignIn) -> None:
    subscriber = subscribed(sign_in("mine"), "PSUBSCRIBE", *(f"*:room-{i}" for i in range(100)))
    subscribed(subscriber, "SUBSCRIBE", OWN_MARK)
    publisher = sign_in("writer")
    assert isinstance(publisher("PUBLISH", "theirs/" + "a" * 4000, "x"), int)
    publisher("PUBLISH", "mine/a:room-7", "x")
    assert [message[2] for message in messages_until_mark(subscriber, publisher, OWN_MARK)] == [b"mine/a:room-7"]


def test_pubsub_shows_only_what_the_key_may_read(sign_in: SignIn) -> None:
    subscribed(sign_in("all"), "SUBSCRIBE", "mine/listed", "theirs/listed")
    mine = sign_in("mine")
    assert mine("PUBSUB", "CHANNELS", "*listed") == [b"mine/listed"]
    assert mine("PUBSUB", "NUMSUB", "mine/listed") == [b"mine/listed", 1]
    assert_error(mine("PUBSUB", "NUMSUB", "theirs/listed"), "NOPERM")
    assert_error(sign_in("writer")("PUBSUB", "NUMPAT"), "NOPERM")


@pytest.mark.slow
def test_a_revoked_key_ends_its_subscriptions(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    doomed, other = (create(file, "--allow", "read,write") for _ in range(2))
    server = start_server(*REDIS_PORT, "--keys", file)
    ending, staying = (subscribed(signed_in(connect_redis(server), key), "SUBSCRIBE", "a") for key in (doomed, other))
    keys_command("revoke", "--keys", file, doomed[:16])
    assert read_to_the_end(ending) == b""
    signed_in(connect_redis(server), other)("PUBLISH", "a", "x")
    assert staying.read() == [b"message", b"a", b"x"]


def test_subscriptions_do_not_pass_to_a_key_without_the_permission(
    guarded: tuple[Server, dict[str, str]], sign_in: SignIn
) -> None:
    subscriber = sign_in("all")
    subscriber("HELLO", 3)
    signed_in(subscribed(subscriber, "SUBSCRIBE", "theirs/a"), guarded[1]["mine"])
    sign_in("all")("PUBLISH", "theirs/a", "secret")
    assert read_to_the_end(subscriber) == b""
