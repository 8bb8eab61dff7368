"""A consumer that polls an empty stream is alive. Applications drop the entries of those that look dead."""

import contextlib
import os
import time
from pathlib import Path

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, is_error
from support.server import Server
from support.small_disk import small_disk
from support.wait import until

LAG_MS = 1000
SYNCS = "armazem_store_batches_total"
POLLS = [
    "XREADGROUP GROUP g c BLOCK 20 STREAMS {key} >",
    "XREADGROUP GROUP g c STREAMS {key} >",
    "XREADGROUP GROUP g c STREAMS {key} 0",
    "XAUTOCLAIM {key} g c 0 0",
    "XCLAIM {key} g c 0 1",
]


def create_consumer(redis: RespConnection, key: str) -> None:
    commands = [("XGROUP", "CREATE", key, "g", "$", "MKSTREAM"), ("XGROUP", "CREATECONSUMER", key, "g", "c")]
    assert redis.pipeline(commands) == ["OK", 1]


def idle_ms(redis: RespConnection, key: str) -> int:
    first = redis("XINFO", "CONSUMERS", key, "g")[0]
    return int(first[first.index(b"idle") + 1])


def let_it_age(redis: RespConnection, key: str) -> None:
    until(lambda: idle_ms(redis, key) > LAG_MS, 10, "the consumer's time is old", every=0.1)


def assert_renews(redis: RespConnection, key: str, poll: str) -> None:
    let_it_age(redis, key)
    begun = time.monotonic()
    assert not is_error(redis(*poll.format(key=key).split()))
    assert idle_ms(redis, key) < (time.monotonic() - begun) * 1000 + LAG_MS / 2


@pytest.mark.parametrize("poll", POLLS)
def test_an_empty_poll_renews_the_time(redis: RespConnection, key: str, poll: str) -> None:
    create_consumer(redis, key)
    assert_renews(redis, key, poll)


@pytest.mark.parametrize("poll", POLLS)
def test_an_empty_poll_is_no_change_of_the_stream(
    server: Server, connect_redis: Connect, redis: RespConnection, client: Client, key: str, poll: str
) -> None:
    create_consumer(redis, key)
    version = client.get(key).header("ETag")
    watcher = connect_redis(server)
    assert watcher("WATCH", key) == "OK"
    assert_renews(redis, key, poll)
    assert watcher.pipeline([("MULTI",), ("XLEN", key), ("EXEC",)])[-1] == [0]
    assert client.get(key).header("ETag") == version


def test_each_consumer_has_its_own_time(redis: RespConnection, key: str) -> None:
    streams = [key, f"{key}:other"]
    for stream in streams:
        create_consumer(redis, stream)
    assert redis.pipeline([("XGROUP", "CREATE", key, "h", "$"), ("XGROUP", "CREATECONSUMER", key, "h", "c")])[-1] == 1
    assert redis("XGROUP", "CREATECONSUMER", key, "g", "d") == 1
    create_consumer(redis, f"{key}:polled")
    let_it_age(redis, f"{key}:polled")
    assert redis("XREADGROUP", "GROUP", "g", "d", "STREAMS", key, ">") == NULL_ARRAY
    assert redis("XREADGROUP", "GROUP", "h", "c", "STREAMS", key, ">") == NULL_ARRAY
    assert_renews(redis, streams[1], f"XREADGROUP GROUP g c STREAMS {key}:polled {{key}} > >")
    assert idle_ms(redis, key) > LAG_MS


def test_consumers_that_share_a_record_keep_their_own_times(redis: RespConnection, key: str) -> None:
    create_consumer(redis, key)
    names = [f"c{number:04}" for number in range(1000)]
    redis.pipeline([("XGROUP", "CREATECONSUMER", key, "g", name) for name in names])

    def seen_times() -> list[int]:
        group = redis("XINFO", "STREAM", key, "FULL")[-1][0]
        return [consumer[3] for consumer in group[-1][1:]]

    for polling in (range(0, 1000, 2), range(0, 1000, 3)):
        redis("BLPOP", f"{key}:nothing", LAG_MS / 1000 + 0.1)
        before = seen_times()
        redis.pipeline([("XREADGROUP", "GROUP", "g", names[number], "STREAMS", key, ">") for number in polling])
        assert [number for number, seen in enumerate(seen_times()) if seen != before[number]] == list(polling)


@pytest.mark.slow
def test_a_large_group_is_listed_with_little_memory(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--memory-budget", "256MiB"))
    create_consumer(redis, "events")
    add = "for n = 1, 10000 do redis.call('xgroup', 'createconsumer', KEYS[1], 'g', ARGV[1] .. '/' .. n) end"
    for part in range(40):
        assert not is_error(redis("EVAL", add, 1, "events", part))
    redis("BLPOP", "nothing", LAG_MS / 1000 + 0.1)
    consumers = redis("XINFO", "CONSUMERS", "events", "g")
    assert not is_error(consumers), consumers
    assert len(consumers) == 400_001


def test_empty_polls_write_once_a_second(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    create_consumer(redis, "events")
    let_it_age(redis, "events")
    begun, syncs = time.monotonic(), fetch_metrics(server.address).value(SYNCS)
    for poll in POLLS * 10:
        assert not is_error(redis(*poll.format(key="events").split()))
    # The sweep may add a write of its own.
    assert 1 <= fetch_metrics(server.address).value(SYNCS) - syncs <= 2 * (time.monotonic() - begun + 1)


def test_the_time_survives_a_kill(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    create_consumer(redis, "events")
    assert_renews(redis, "events", POLLS[0])
    before = redis("XINFO", "STREAM", "events", "FULL")
    server.kill()
    assert connect_redis(server.start())("XINFO", "STREAM", "events", "FULL") == before


def test_neither_a_wake_up_nor_a_second_creation_renews_it(
    server: Server, connect_redis: Connect, redis: RespConnection, key: str
) -> None:
    assert redis("XGROUP", "CREATE", key, "g", "$", "MKSTREAM") == "OK"
    connect_redis(server).send(encode("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", key, ">"))
    until(lambda: redis("XINFO", "CONSUMERS", key, "g"), 10, "the consumer waits")
    let_it_age(redis, key)
    assert redis("XREADGROUP", "GROUP", "g", "other", "BLOCK", 100, "STREAMS", key, ">") == NULL_ARRAY
    assert redis("XGROUP", "CREATECONSUMER", key, "g", "c") == 0
    assert idle_ms(redis, key) > LAG_MS


def test_the_reserve_of_a_full_disk_admits_it(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    create_consumer(connect_redis(server), "events")
    server.stop()
    server.args += ["--store-reserve", "1024GiB"]
    assert_renews(connect_redis(server.restart()), "events", POLLS[0])


@pytest.mark.slow
@pytest.mark.usefixtures("owns_process")
def test_a_consumer_waits_on_a_disk_without_a_free_byte(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    with small_disk(tmp_path, 300 * 1024) as disk:
        redis = connect_redis(start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter))
        create_consumer(redis, "events")
        assert redis("SET", "value", os.urandom(MiB)) == "OK"
        with open(disk.seen / "filler", "wb", buffering=0) as filler, contextlib.suppress(OSError):
            while filler.write(bytes(MiB)):
                pass
        until(lambda: is_error(redis("SET", "value", os.urandom(MiB)), "TRYAGAIN"), 60, "no write has room")
        let_it_age(redis, "events")
        assert redis(*POLLS[0].format(key="events").split()) == NULL_ARRAY
