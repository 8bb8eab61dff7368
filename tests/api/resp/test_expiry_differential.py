"""Every expiry has one event, before that of the write which replaces the key."""

import pytest

from support.client import Client
from support.pubsub import MARK, Sides, messages_until_mark, subscribed
from support.resp import RespConnection
from support.resp_checks import Connect
from support.wait import until

ROUNDS = 10


def listen(sides: Sides, connect_redis: Connect, key: str, classes: str = "KA") -> RespConnection:
    subscriber, other = connect_redis(sides.listening), connect_redis(sides.sending)
    assert subscriber("CONFIG", "SET", "notify-keyspace-events", classes) == "OK"
    wanted = subscriber("CONFIG", "GET", "notify-*")
    until(lambda: other("CONFIG", "GET", "notify-*") == wanted, 20, "the other process has the setting")
    return subscribed(subscriber, "SUBSCRIBE", f"__keyspace@0__:{key}", MARK)


def events(subscriber: RespConnection, writer: RespConnection) -> list[str]:
    return [message[-1].decode() for message in messages_until_mark(subscriber, writer)]


def let_expire(redis: RespConnection, key: str) -> None:
    assert redis("SET", key, 1, "PX", 2) == "OK"
    until(lambda: redis("EXISTS", key) == 0, 20, "the key expires", every=0.001)


@pytest.mark.parametrize(
    ("write", "event"),
    [
        ("SET K 1", "set"),
        ("SET K 1 NX", "set"),
        ("MSET K 1", "set"),
        ("INCR K", "incrby"),
        ("HSET K f 1", "hset"),
        ("RPUSH K 1", "rpush"),
        ("XADD K * f 1", "xadd"),
        ("COPY source K", "copy_to"),
        ("EVAL redis.call('ZADD',ARGV[1],1,1) 0 K", "zadd"),
        ("DEL K", None),
    ],
)
def test_a_write_announces_the_expiry_first(
    either: Sides, connect_redis: Connect, key: str, write: str, event: str | None
) -> None:
    subscriber, writer = listen(either, connect_redis, key), connect_redis(either.sending)
    writer("SET", "source", 1)
    for _ in range(ROUNDS):
        let_expire(writer, key)
        writer(*(key if word == "K" else word for word in write.split()))
    assert events(subscriber, writer) == ["set", "expire", "expired", *filter(None, [event])] * ROUNDS


def test_so_does_a_write_over_http(own_pair: Sides, connect_redis: Connect, key: str) -> None:
    subscriber, writer = listen(own_pair, connect_redis, key), connect_redis(own_pair.sending)
    client = Client(own_pair.sending.address)
    for _ in range(ROUNDS):
        let_expire(writer, key)
        assert client.put(key, b"new").status == 201
    client.close()
    assert events(subscriber, writer) == ["set", "expire", "expired", "set"] * ROUNDS


@pytest.mark.parametrize("write", ["SET K 1", "DEL K", "EVAL redis.call('INCR',ARGV[1]) 0 K"])
def test_an_announced_expiry_is_not_repeated(either: Sides, connect_redis: Connect, key: str, write: str) -> None:
    subscriber, writer = listen(either, connect_redis, key, "Kx"), connect_redis(either.sending)
    writer("SET", key, 1, "PX", 1)
    assert subscriber.read()[-1] == b"expired"
    writer(*(key if word == "K" else word for word in write.split()))
    assert events(subscriber, writer) == []


def test_a_timer_that_many_clients_renew_has_an_event_for_each_round(
    either: Sides, connect_redis: Connect, key: str
) -> None:
    subscriber = listen(either, connect_redis, key, "K$x")
    won = either.at_once(8, lambda redis, _: [redis("SET", key, 1, "PX", 3, "NX") for _ in range(300)].count("OK"))
    assert sum(won) > 2
    assert [subscriber.read()[-1] for _ in range(2 * sum(won))] == [b"set", b"expired"] * sum(won)
    assert events(subscriber, connect_redis(either.sending)) == []


def test_many_keys_are_written_right_after_their_expiry(either: Sides, connect_redis: Connect, key: str) -> None:
    """The writer looks up the expiry while it reads the record, and some of these keys have both under one lock."""
    redis, keys = connect_redis(either.sending), [f"{key}:{number}" for number in range(1000)]
    redis.pipeline([("SET", one, 7, "PX", 50) for one in keys])
    until(lambda: redis("EXISTS", *keys) == 0, 20, "the keys expire", every=0.001)
    assert redis.pipeline([("INCR", one) for one in keys]) == [1] * len(keys)
