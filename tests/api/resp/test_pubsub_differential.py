"""Compares pub/sub and keyspace events with those of a real Redis, under random commands."""

import os
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest

from support.pubsub import MARK, Sides, items, messages_until_mark, own_sides, subscribed
from support.random_commands import DATABASE_FORMS, RandomCommands, forms_of
from support.real_redis import RealRedis, real_redis
from support.redis_differences import Exchange, explanation, is_same
from support.resp import Error, RespConnection, encode
from support.resp_checks import Connect
from support.wait import until

STEPS = int(os.environ.get("ARMAZEM_DIFFERENTIAL_COMMANDS", "4000")) // 4
CHANNELS = ["a", "b", "ab", "a*", b"\xff\x00"]
PATTERNS = ["a*", "?", "[ab]?", "a\\*", "b"]
FENCE = b"fence"


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides("--redis-allow-flush") as made:
        yield made


@pytest.fixture
def peer(tmp_path: Path) -> Iterator[RealRedis]:
    with real_redis(tmp_path) as running:
        yield running


# ---- subscriptions and messages


def subscriber_command(random: Random) -> list[Any]:
    word = random.choice(["subscribe"] * 3 + ["unsubscribe"] * 2)
    kind = random.choice(["", "p", "s"])
    names = random.choices(PATTERNS if kind == "p" else CHANNELS, k=random.randint(0, 3))
    others = [["ping"], ["ping", "x"], ["ping", "x", "y"], ["echo", "x"], ["client", "getname"]]
    return random.choice(others) if random.random() < 0.2 else [kind + word, *names]


def publisher_command(random: Random) -> list[Any]:
    channel = random.choice(CHANNELS)
    publish = [random.choice(["publish", "spublish"]), channel, random.choice(["", "x", b"\r\n\x00"])]
    return random.choice(
        [
            *[publish] * 5,
            ["eval", "return redis.call(unpack(ARGV))", 0, *publish],
            ["pubsub", random.choice(["numsub", "shardnumsub"]), *random.choices(CHANNELS, k=random.randint(0, 2))],
            ["pubsub", random.choice(["channels", "shardchannels"]), *random.choices(PATTERNS, k=random.randint(0, 2))],
            ["pubsub", "numpat"],
        ]
    )


def all_until_fence(subscriber: RespConnection, command: list[Any] | None = None) -> list[Any]:
    """Returns all that the subscriber gets, in no order. UNSUBSCRIBE without names may end them in any order."""
    subscriber.send((encode(*command) if command else b"") + encode("unsubscribe", FENCE))
    answers: list[Any] = []
    while not (isinstance(parts := items(answer := subscriber.read()), list) and parts[1:2] == [FENCE]):
        if command and len(command) == 1 and "unsubscribe" in command[0]:
            answers += [(type(answer), *place) for place in enumerate(parts)]
        else:
            answers.append(answer)
    return [*sorted(answers, key=repr), answer]


class Party:
    """A publisher and two subscribers of one kind of server."""

    def __init__(self, connect: Connect, listening: object, sending: object, protocol: int) -> None:
        self.publisher = connect(sending)
        self.subscribers = [connect(listening) for _ in range(2)]
        self.watcher = subscribed(connect(listening), "subscribe", MARK)
        for connection in (self.publisher, *self.subscribers):
            assert not isinstance(connection("hello", protocol), Error)

    def publish(self, command: list[Any], with_count: bool) -> list[Any]:
        answer = self.publisher(*command)
        # With the second mark, the server has queued the message for all its threads.
        for _ in range(2):
            messages_until_mark(self.watcher, self.publisher)
        if isinstance(answer, list) and "channels" in command[1]:
            answer = sorted(answer)
        if command[0] != "pubsub" and not with_count:
            answer = type(answer)
        return [answer, *map(all_until_fence, self.subscribers)]


@pytest.mark.slow
@pytest.mark.parametrize("protocol", [2, 3])
def test_random_subscriptions_and_messages(
    sides: Sides, peer: RealRedis, connect_redis: Connect, seeded: Random, protocol: int
) -> None:
    probe = connect_redis(sides.sending)
    nothing = [["pubsub", "channels"], ["pubsub", "shardchannels"], ["pubsub", "numpat"]]
    until(lambda: probe.pipeline(nothing) == [[], [], 0], 20, "the subscribers of earlier tests are gone")
    parties = [
        Party(connect_redis, sides.listening, sides.sending, protocol),
        Party(connect_redis, peer, peer, protocol),
    ]
    for _ in range(STEPS // 2):
        if seeded.random() < 0.5:
            command, who = subscriber_command(seeded), seeded.randrange(2)
            ours, theirs = (all_until_fence(party.subscribers[who], command) for party in parties)
        else:
            command = publisher_command(seeded)
            ours, theirs = (party.publish(command, sides.is_one) for party in parties)
        assert ours == theirs, command


# ---- keyspace events


@pytest.mark.slow
def test_random_commands_have_the_events_of_redis(
    sides: Sides, peer: RealRedis, connect_redis: Connect, seeded: Random
) -> None:
    writers = [connect_redis(server) for server in (sides.sending, peer)]
    subscribers = []
    for writer, server in zip(writers, (sides.listening, peer), strict=True):
        assert writer("config", "set", "notify-keyspace-events", "KEA") == "OK"
        subscribers.append(subscribed(connect_redis(server), "psubscribe", "__key*", MARK))
    generator = RandomCommands(seeded, ["0", "15"])
    compared = 0
    for _ in range(STEPS):
        command = generator.of(forms_of(DATABASE_FORMS)) if seeded.random() < 0.03 else generator.on_data()
        exchange = Exchange(command, writers[0](*command), writers[1](*command), peer.version)
        ours, theirs = (
            [one[2:] for one in messages_until_mark(*pair)] for pair in zip(subscribers, writers, strict=True)
        )
        known = None if is_same(exchange) else explanation(exchange)
        if known is not None and known.changes_data:
            assert [writer("flushall") for writer in writers] == ["OK", "OK"]
            continue
        if peer.version > (7, 2):
            # An expiry in the past is a `del` in Redis 7.2, and `expired` in later versions of Valkey.
            theirs = [[word.replace(b"expired", b"del") for word in event] for event in theirs]
        assert ours == theirs, command
        compared += len(ours)
    assert compared > STEPS // 10
