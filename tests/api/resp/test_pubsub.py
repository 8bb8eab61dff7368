"""Pub/sub. Beside a cluster, publishers and subscribers use different API processes."""

import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.checks import value_max_of
from support.hostile_scripts import REFUSED_AT_ONCE
from support.metrics import fetch_metrics
from support.pubsub import MARK, Sides, items, messages_until_mark, own_sides, read_to_the_end, subscribed
from support.resp import RespConnection, Typed, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, held_bytes, is_error, log_lines
from support.wait import until

Listen = Callable[..., RespConnection]


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides("--threads", "3") as made:
        yield made


@pytest.fixture
def publisher(sides: Sides, connect_redis: Connect) -> RespConnection:
    return connect_redis(sides.sending)


@pytest.fixture
def listen(sides: Sides, connect_redis: Connect) -> Listen:
    return lambda *names, command="SUBSCRIBE": subscribed(connect_redis(sides.listening), command, *names)


def test_each_kind_of_subscription_gets_its_messages(listen: Listen, publisher: RespConnection, key: str) -> None:
    channel, payload = key.encode() + b"\x00\xff", b"a\r\n\x00"
    subscriber = listen(channel, MARK)
    subscribed(subscribed(subscriber, "SSUBSCRIBE", channel), "PSUBSCRIBE", f"{key}*")
    publisher.pipeline([("PUBLISH", channel, payload), ("SPUBLISH", channel, ""), ("PUBLISH", f"other{key}", "x")])
    assert messages_until_mark(subscriber, publisher) == [
        [b"message", channel, payload],
        [b"pmessage", f"{key}*".encode(), channel, payload],
        [b"smessage", channel, b""],
    ]


def test_publish_counts_the_receivers_of_its_process(
    sides: Sides, connect_redis: Connect, listen: Listen, key: str
) -> None:
    for _ in range(3):
        listen(key)
    listen(f"{key}*", command="PSUBSCRIBE")
    assert connect_redis(sides.listening).pipeline([("PUBLISH", key, 1), ("SPUBLISH", key, 1)]) == [4, 0]


def test_a_resp2_subscriber_takes_few_commands(listen: Listen, publisher: RespConnection, key: str) -> None:
    subscriber = listen(key)
    assert_error(subscriber("GET", key), "ERR Can't execute 'get'")
    assert subscriber.pipeline([("PING",), ("PING", "x")]) == [[b"pong", b""], [b"pong", b"x"]]
    assert subscriber.pipeline([("RESET",), ("PING",)]) == ["RESET", "PONG"]
    publisher("PUBLISH", key, "lost")
    subscribed(subscriber, "SUBSCRIBE", MARK)
    assert messages_until_mark(subscriber, publisher) == []
    assert subscriber("QUIT") == "OK"
    assert subscriber.rest() == b""


def test_a_resp3_subscriber_takes_all_commands(
    sides: Sides, connect_redis: Connect, publisher: RespConnection, key: str
) -> None:
    subscriber = connect_redis(sides.listening)
    subscriber("HELLO", 3)
    assert subscriber("SUBSCRIBE", key) == Typed(">", [b"subscribe", key.encode(), 1])
    assert subscriber.pipeline([("PING",), ("INCR", key)]) == ["PONG", 1]
    publisher("PUBLISH", key, "x")
    assert subscriber.read() == Typed(">", [b"message", key.encode(), b"x"])


def test_only_what_is_committed_is_delivered(listen: Listen, publisher: RespConnection, key: str) -> None:
    subscriber = listen(key, MARK)
    publish = "redis.call('publish', ARGV[1], ARGV[2])"
    publisher.pipeline([("MULTI",), ("PUBLISH", key, "discarded"), ("DISCARD",)])
    publisher.pipeline([("WATCH", key), ("SET", key, 1), ("MULTI",), ("PUBLISH", key, "watched"), ("EXEC",)])
    assert is_error(publisher("EVAL", f"{publish} {REFUSED_AT_ONCE}", 0, key, "too long"))
    assert_error(publisher("EVAL_RO", publish, 0, key, "read-only"), "ERR Write commands are not allowed")
    publisher.pipeline([("MULTI",), ("PUBLISH", key, "exec"), ("EVAL", publish, 0, key, "script"), ("EXEC",)])
    # On SQL, this script runs again after it has found its key.
    publisher("EVAL", f"{publish} return redis.call('get', ARGV[1] .. '-found')", 0, key, "once")
    assert [message[2] for message in messages_until_mark(subscriber, publisher)] == [b"exec", b"script", b"once"]


def test_a_subscriber_sees_the_writes_that_came_with_a_message(
    sides: Sides, connect_redis: Connect, listen: Listen, publisher: RespConnection, key: str
) -> None:
    subscriber, reader = listen(key), connect_redis(sides.listening)
    for number in range(30):
        publisher.send(encode("MULTI") + encode("PUBLISH", key, number) + encode("SET", key, number) + encode("EXEC"))
        assert subscriber.read()[2] == reader("GET", key)


def test_all_subscribers_get_all_messages_in_one_order(
    sides: Sides, connect_redis: Connect, listen: Listen, key: str
) -> None:
    count = 1000
    subscribers = [listen(key) for _ in range(3)] + [subscribed(connect_redis(sides.sending), "SUBSCRIBE", key)]
    publishers = [connect_redis(sides.listening), connect_redis(sides.sending)]

    def publish(who: int) -> None:
        for first in range(0, count, 50):
            publishers[who].pipeline([("PUBLISH", key, f"{who} {first + i}") for i in range(50)])

    with ThreadPoolExecutor() as pool:
        list(pool.map(publish, (0, 1)))
    seen = [[subscriber.read()[2].split() for _ in range(2 * count)] for subscriber in subscribers]
    assert all(one == seen[0] for one in seen)
    for who in (b"0", b"1"):
        assert [int(number) for sender, number in seen[0] if sender == who] == list(range(count))


@pytest.mark.slow
def test_a_large_message_arrives_whole(sides: Sides, listen: Listen, publisher: RespConnection, key: str) -> None:
    subscriber, payload = listen(key), bytes(range(256)) * (value_max_of(sides.sending) // 256)
    assert_error(publisher("PUBLISH", key, payload + b"x"), "ERR", "--value-max")
    publisher("PUBLISH", key, payload)
    assert [subscriber.read()[2] == payload] == [True]


def test_pubsub_counts_all_processes(
    sides: Sides, connect_redis: Connect, listen: Listen, publisher: RespConnection, key: str
) -> None:
    name = key.encode()
    leaving, closing = listen(key), listen(key, f"{key}-2")
    subscribed(connect_redis(sides.sending), "SUBSCRIBE", key)
    listen(key, command="SSUBSCRIBE")
    assert publisher("PUBSUB", "NUMSUB", key, "nobody") == [name, 3, b"nobody", 0]
    assert publisher("PUBSUB", "SHARDNUMSUB", key) == [name, 1]
    assert publisher("PUBSUB", "CHANNELS", f"{key}*") == [name, name + b"-2"]
    assert publisher("PUBSUB", "SHARDCHANNELS", f"{key}*") == [name]
    assert leaving("UNSUBSCRIBE") == [b"unsubscribe", name, 0]
    assert publisher("PUBSUB", "NUMSUB", key) == [name, 2]
    closing.close()
    until(lambda: publisher("PUBSUB", "NUMSUB", key) == [name, 1], 20, "a closed connection no longer counts")


@pytest.mark.slow
def test_the_subscribers_of_a_process_that_stops_no_longer_count(connect_redis: Connect) -> None:
    with own_sides() as own:
        subscriber = subscribed(connect_redis(own.listening), "SUBSCRIBE", "news")
        assert connect_redis(own.sending)("PUBSUB", "NUMSUB", "news") == [b"news", 1]
        own.listening.stop()
        own.listening.restart()
        assert read_to_the_end(subscriber) == b""
        assert connect_redis(own.sending)("PUBSUB", "NUMSUB", "news") == [b"news", 0]


def test_bad_subscriptions_change_nothing(publisher: RespConnection) -> None:
    assert_error(publisher("SUBSCRIBE", "a", "c" * 4097), "ERR a channel may have 4096 bytes")
    assert_error(publisher("PUBLISH", "c" * 4097, "x"), "ERR a channel may have 4096 bytes")
    assert_error(publisher("PSUBSCRIBE", "a", "*" * 1025), "ERR a pattern may have 1024 bytes")
    assert_error(publisher("EVAL", "return redis.call('subscribe', 'a')", 0), "ERR This Redis command is not allowed")
    assert_error(publisher.pipeline([("MULTI",), ("SUBSCRIBE", "a"), ("EXEC",)])[2], "EXECABORT")
    assert publisher("PING") == "PONG"


@pytest.mark.slow
def test_subscriptions_count_against_the_share(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB")
    subscriber = subscribed(connect_redis(server), "PSUBSCRIBE", *(f"a{i}*" for i in range(200)))
    assert held_bytes(server.address) > 3 * MiB
    assert_error(connect_redis(server)("PSUBSCRIBE", *(f"b{i}*" for i in range(500))), "OOM", "--memory-budget")
    assert_error(subscriber("SUBSCRIBE", *range(10_000)), "OOM", "--memory-budget")
    assert fetch_metrics(server.address).value("armazem_resp_subscriptions") == 200
    subscriber.send(encode("PUNSUBSCRIBE"))
    assert [subscriber.read()[2] for _ in range(200)] == list(range(199, -1, -1))
    until(lambda: held_bytes(server.address) == 0, 20, "the share is given back")
    assert fetch_metrics(server.address).value("armazem_resp_subscribers") == 0


@pytest.mark.slow
@pytest.mark.parametrize(("budget", "sent_mib"), [("256MiB", 48), ("32MiB", 20)], ids=["32 MiB", "share"])
def test_a_subscriber_that_does_not_read_is_closed(
    start_server: Start, connect_redis: Connect, budget: str, sent_mib: int
) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", budget)
    stuck, reading = (subscribed(connect_redis(server), "SUBSCRIBE", "news") for _ in range(2))
    stuck.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    publisher, payload = connect_redis(server), b"x" * (MiB // 32)
    counts = []
    for _ in range(32 * sent_mib):
        counts.append(publisher("PUBLISH", "news", payload))
        assert reading.read()[2] == payload
    assert counts[32] == 2
    assert counts[-1] == 1
    assert fetch_metrics(server.address).value("armazem_resp_subscribers_closed_total", reason="slow") == 1
    until(lambda: log_lines(server, reason="it does not read its messages fast enough"), 20, "the log has the reason")
    until(lambda: held_bytes(server.address, "held_answer") == 0, 20, "its memory is given back")


@pytest.mark.slow
def test_a_large_message_is_copied_only_within_the_share(start_server: Start, connect_redis: Connect) -> None:
    size, budget = 8 * MiB, 64 * MiB
    server = start_server(*REDIS_PORT, "--threads", "1", "--value-max", "8MiB", "--memory-budget", "64MiB")
    stuck = [subscribed(connect_redis(server), "SUBSCRIBE", "news") for _ in range(16)]
    assert connect_redis(server)("PUBLISH", "news", b"x" * size) == len(stuck)
    # A subscriber has either the beginning of its copy, or the end of its connection.
    copies = sum(len(subscriber.socket.recv(1)) for subscriber in stuck)
    assert 0 < copies * size <= budget


def test_patterns_that_take_too_long_close_their_subscriber(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    costly = subscribed(connect_redis(server), "PSUBSCRIBE", "*" + "a" * 1000 + "b")
    plain = subscribed(connect_redis(server), "SUBSCRIBE", "a" * 4000)
    assert connect_redis(server)("PUBLISH", "a" * 4000, "x") == 1
    assert items(plain.read())[2] == b"x"
    assert read_to_the_end(costly) == b""
    assert fetch_metrics(server.address).value("armazem_resp_subscribers_closed_total", reason="patterns") == 1
