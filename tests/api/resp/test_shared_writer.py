"""Clients and the sweep share the one writer, and readers do not wait for it. The tests compare orders, not times."""

import contextlib
import random
import select
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.api_keys import create
from support.client import Client
from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, signed_in
from support.server import Server
from support.slow_disk import slow_syncs
from support.wait import until
from support.watching import wait_for_a_sweep

MakeClient = Callable[[Server], Client]
HEAVY_CONNECTIONS = 50
SLOW_EDIT = ("LREM", "long", 0, "b")


def fill_long_list(redis: RespConnection, elements: int) -> None:
    """SLOW_EDIT compares all its elements, although they have few bytes."""
    for first in range(0, elements, 10_000):
        assert redis("RPUSH", "long", *["a"] * 10_000) == first + 10_000


def figure(server: Server, name: str) -> float:
    return fetch_metrics(server.address).value(name)


def answered(connections: list[RespConnection]) -> int:
    poll = select.poll()
    for connection in connections:
        poll.register(connection.socket, select.POLLIN)
    return len(poll.poll(0))


def behind_uploads(server: Server, connect_redis: Connect, commands: bytes) -> RespConnection:
    """Queues the commands behind ten uploads, and returns their connection when those are done."""
    small, *uploads = (connect_redis(server) for _ in range(11))
    with slow_syncs(server, 60_000):
        for upload in uploads:
            upload.send(encode("RPUSH", "uploads", bytes(3 << 20)))
        # If the sync that stalls is the sweep's, nine uploads can wait while the tenth is still being received.
        until(lambda: small("CLIENT", "LIST").count(b"cmd=rpush") == 10, 30, "the uploads have arrived")
        until(lambda: figure(server, "armazem_batcher_pending") >= 9, 30, "the uploads wait")
        small.send(commands)
        until(lambda: figure(server, "armazem_batcher_pending") >= 10, 30, "the small write waits")
    assert sorted(upload.read() for upload in uploads) == list(range(1, 11))
    return small


def test_a_small_write_passes_the_uploads_of_its_own_client(start_server: Start, connect_redis: Connect) -> None:
    script = "redis.call('SET', KEYS[1], 1) return redis.call('LLEN', 'uploads')"
    assert behind_uploads(start_server(*REDIS_PORT), connect_redis, encode("EVAL", script, 1, "small")).read() <= 2


@pytest.mark.parametrize("commands", ["DEL uploads", "FLUSHDB", "MULTI, SET a 1, FLUSHDB, EXEC"])
def test_no_write_passes_an_upload_of_its_key(start_server: Start, connect_redis: Connect, commands: str) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    behind_uploads(server, connect_redis, b"".join(encode(*command.split()) for command in commands.split(",")))
    assert connect_redis(server)("RPUSH", "uploads", "new") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "commands"),
    [
        ("q", "SADD queues q, LPUSH q first"),
        ("unacked", "ZADD unacked_index 1 tag, HSET unacked tag first"),
        ("dead", 'ZADD dead 5 {"retry_count":25}, ZREMRANGEBYSCORE dead -inf 1'),
    ],
)
def test_a_job_returns_although_its_worker_has_timed_out(
    start_server: Start, connect_redis: Connect, key: str, commands: str
) -> None:
    server = start_server(*REDIS_PORT)
    redis, worker, popping = (connect_redis(server) for _ in range(3))
    assert worker.pipeline([("RPUSH", "due", "first", "second"), ("LPOP", "due")]) == [2, b"first"]
    with slow_syncs(server, 60_000) as has_begun:
        redis.send(encode("SET", "stalls", 1))
        until(has_begun, 20, "the disk stalls")
        worker.send(b"".join(encode(*command.split()) for command in f"MULTI, {commands}, EXEC".split(",")))
        popping.send(encode("LPOP", "due"))
        assert not select.select([popping.socket], [], [], 2)[0]
        worker.close()
        popping.close()
        assert not select.select([redis.socket], [], [], 2)[0]
    assert [redis.read(), redis("DEL", key), redis("LPOP", "due")] == ["OK", 1, b"second"]


@pytest.mark.slow
def test_a_write_passes_those_that_another_client_has_queued(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    heavy_key, light_key = (create(tmp_path / "keys", "--allow", "read,write") for _ in range(2))
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", "--admin-listen", "127.0.0.1:0")

    def pending() -> float:
        return fetch_metrics(server.admin_address, "batcher").value("armazem_batcher_pending")

    light = signed_in(connect_redis(server), light_key)
    first, *heavy = (signed_in(connect_redis(server), heavy_key) for _ in range(1 + HEAVY_CONNECTIONS))
    fill_long_list(first, 60_000)
    take_a_number = encode("INCR", "order")
    with slow_syncs(server, 600_000) as has_begun:
        first.send(take_a_number)
        until(has_begun, 30, "the disk holds up the writer")
        for connection in heavy:
            connection.send(take_a_number + encode(*SLOW_EDIT) * 3)
        until(lambda: pending() >= len(heavy), 30, "the edits wait")
        waiting = pending()
        light.send(take_a_number)
        until(lambda: pending() > waiting, 30, "the other write waits")
    assert light.read() < HEAVY_CONNECTIONS / 2


@contextlib.contextmanager
def writes_always_waiting(connections: list[RespConnection]) -> Iterator[None]:
    ends = threading.Event()

    def edit(connection: RespConnection) -> None:
        while not ends.wait(random.uniform(0, 0.02)):  # Without pauses, all would be in one batch.
            connection(*SLOW_EDIT)

    threads = [threading.Thread(target=edit, args=(connection,)) for connection in connections]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ends.set()
        for thread in threads:
            thread.join()


@pytest.mark.slow
def test_the_sweep_goes_on_while_writes_wait(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    fill_long_list(redis, 60_000)
    with writes_always_waiting([connect_redis(server) for _ in range(32)]):
        assert set(redis.pipeline([("SET", f"short:{number}", "1", "PX", 300) for number in range(5_000)])) == {"OK"}
        until(lambda: figure(server, "armazem_expired_total") == 5_000, 30, "all expiries are announced", 0.1)
    until(lambda: figure(server, "armazem_sweep_lag_seconds") == 0, 10, "the sweep has no lag")


def test_reads_go_on_when_the_disk_stalls_without_warning(
    start_server: Start, connect_redis: Connect, make_client: MakeClient
) -> None:
    server = start_server(*REDIS_PORT, "--threads", "1")
    writer, reader = connect_redis(server), connect_redis(server)
    wait_for_a_sweep(server, make_client(server))
    for _ in range(50):  # After fast syncs, the only loop does the next one itself.
        assert writer("SET", "k", "old") == "OK"
    batches = figure(server, "armazem_batcher_batches_total")
    with slow_syncs(server, 60_000):
        writer.send(encode("SET", "k", "new"))
        until(lambda: figure(server, "armazem_batcher_batches_total") > batches, 10, "the write has begun")
        assert [reader("GET", "k") for _ in range(20)] == [b"old"] * 20
        assert answered([writer]) == 0
    assert writer.read() == "OK"
    assert reader("GET", "k") == b"new"


@pytest.mark.slow
def test_a_repeated_put_does_not_undo_a_later_set(
    start_server: Start, connect_redis: Connect, make_client: MakeClient
) -> None:
    server = start_server(*REDIS_PORT)
    once = {"Idempotency-Key": "once"}
    first = make_client(server).put("k", b"put", once)
    server.stop()
    redis, http = connect_redis(server.restart()), make_client(server)
    names = (f"other:{number}" for number in range(10**6))

    def writes_blindly() -> bool:
        return redis("SET", next(names), "1") == "OK" and figure(server, "armazem_store_blind_writes_total") > 0

    until(writes_blindly, 30, "a SET does not read")
    assert redis("SET", "k", "set") == "OK"
    again = http.put("k", b"put", once)
    assert (again.status, again.header("ETag")) == (first.status, first.header("ETag"))
    assert redis("GET", "k") == b"set"


def test_a_pipeline_of_long_scripts_shares_its_syncs(start_server: Start, connect_redis: Connect) -> None:
    """BullMQ sends such scripts, all on one connection. A busy machine can make the server end a run early."""
    server, calls = start_server(*REDIS_PORT), 500
    redis = connect_redis(server)
    sha = redis("SCRIPT", "LOAD", f"return redis.call('incr', KEYS[1]) --{'.' * 40_000}")
    assert redis.pipeline([("EVALSHA", sha, 1, "count")] * calls) == list(range(1, calls + 1))
    assert fetch_metrics(server.address).value("armazem_batcher_batches_total") < calls / 2
