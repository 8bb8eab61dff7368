"""A pipeline of plain SETs takes a shortcut, and must leave no other trace than the same commands one by one."""

import random

import pytest

from support.resp import NULL, NULL_ARRAY, encode
from support.resp_checks import REDIS_PORT
from support.wait import until


def sets(*pairs):
    return [("SET", key, value) for key, value in pairs]


@pytest.fixture
def server(start_server, connect_redis, make_client):
    """The store takes the shortcut only when it knows all its keys."""
    server = start_server(*REDIS_PORT, "--check-key-filter", "--redis-allow-flush")
    redis = connect_redis(server)

    def has_surveyed():
        redis("SET", "first", 1)
        return b"armazem_store_key_surveys_total 1" in make_client(server).request("GET", "/metrics").body

    until(has_surveyed, 30, "the survey")
    return server


@pytest.fixture
def fresh(server, connect_redis):
    """A connection rests after a shortcut has failed, and takes none with its first command."""

    def connect():
        redis = connect_redis(server)
        assert redis("PING") == "PONG"
        return redis

    return connect


def test_the_last_value_of_each_key_stays_with_its_type(server, fresh, make_client):
    assert fresh().pipeline(sets(("a", "1"), ("b", b"\xff"), ("a", "é"))) == ["OK"] * 3
    server.kill()
    client = make_client(server.restart())
    found = [(answer.body, answer.header("Content-Type")) for answer in map(client.get_raw, "ab")]
    assert found == [("é".encode(), "text/plain; charset=utf-8"), (b"\xff", "application/octet-stream")]


def test_an_expiry_and_a_collection_are_replaced(fresh):
    redis = fresh()
    redis.pipeline([("SET", "expiring", 1, "EX", 1000), ("RPUSH", "list", *range(5000))])
    for key in ("expiring", "list"):
        assert fresh().pipeline(sets(("other", key), (key, "new"))) == ["OK", "OK"]
        assert redis.pipeline([("GET", key), ("TTL", key), ("GET", "other")]) == [b"new", -1, key.encode()]


def test_watchers_and_subscribers_hear_of_each(fresh):
    watcher, subscriber = fresh(), fresh()
    assert watcher("WATCH", "b") == "OK"
    fresh().pipeline(sets(("a", 1), ("b", 2)))
    assert watcher.pipeline([("MULTI",), ("SET", "b", 3), ("EXEC",)])[2] == NULL_ARRAY

    assert watcher("CONFIG", "SET", "notify-keyspace-events", "E$") == "OK"
    subscriber("SUBSCRIBE", "__keyevent@0__:set")
    assert fresh().pipeline(sets(("a", 1), ("b", 2))) == ["OK", "OK"]
    assert [subscriber.read()[2] for _ in range(2)] == [b"a", b"b"]


def test_each_counts_as_a_command(fresh):
    redis = fresh()

    def calls():
        return int(redis("INFO", "commandstats").split(b"cmdstat_set:calls=")[1].split(b",")[0])

    before = calls()
    fresh().pipeline(sets(*((number, "v") for number in range(40))))
    assert calls() == before + 40


@pytest.mark.parametrize("seed", range(3))
def test_pipelines_in_pieces_between_other_commands_match_a_model(server, fresh, connect_redis, seed):
    chance, model = random.Random(seed), {}
    for _ in range(60):
        pairs = [(f"k{chance.randrange(30)}", chance.randbytes(chance.choice([0, 1, 90, 90, 4096, 4097])))]
        pairs += [(f"k{chance.randrange(30)}", chance.randbytes(chance.randint(1, 200))) for _ in range(20)]
        request, redis = b"".join(encode(*command) for command in sets(*pairs)), fresh()
        cut = chance.randrange(len(request))
        redis.send(request[:cut])
        redis.send(request[cut:])
        assert [redis.read() for _ in pairs] == ["OK"] * len(pairs)
        model.update(pairs)
        if chance.random() < 0.1:
            assert redis("FLUSHDB") == "OK"
            model.clear()
        elif model.pop(key := f"k{chance.randrange(30)}", None) is not None:
            assert redis("DEL", key) == 1
    server.kill()
    keys = [f"k{number}" for number in range(30)]
    assert connect_redis(server.restart())("MGET", *keys) == [model.get(key, NULL) for key in keys]
