"""The element of a blocking pop stays in the store until its client has it."""

import socket
import time
from pathlib import Path

import pytest

from support.api_keys import create
from support.internal_records import check_that_internal_records_are_invisible
from support.metrics import fetch_metrics
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, is_error, log_lines, signed_in
from support.server import Server
from support.slow_disk import slow_syncs
from support.wait import until
from support.waiting import (
    LARGE_JOB,
    await_waiters,
    begin_wait,
    deaf_client,
    drop_all_packets,
    has_answer,
    reset_at_close,
)


def count(server: Server, name: str) -> float:
    return float(fetch_metrics(server.address).value(f"armazem_{name}_total"))


def timeouts_towards(client: socket.socket) -> int:
    """How often the server's system has waited in vain for the acknowledgement that it still lacks."""
    ports = f":{client.getpeername()[1]:04X}", f":{client.getsockname()[1]:04X}"
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
    return sum(int(row[6], 16) for row in rows if row[1].endswith(ports[0]) and row[2].endswith(ports[1]))


def pop_without_reading(client: socket.socket, redis: RespConnection, *command: object) -> None:
    """The command must empty its key, which is `queue`."""
    client.sendall(encode(*command))
    until(lambda: redis("EXISTS", "queue") == 0, 20, "the pop is durable")


@pytest.mark.parametrize(
    ("options", "left"), [((), [LARGE_JOB]), (("--redis-pop-at-most-once",), [])], ids=["on", "off"]
)
def test_kill_between_pop_and_answer(
    start_server: Start, connect_redis: Connect, options: tuple[str, ...], left: list[bytes]
) -> None:
    server = start_server(*REDIS_PORT, *options)
    redis = connect_redis(server)
    redis("RPUSH", "queue", LARGE_JOB)
    with deaf_client(server.redis_address) as client:
        pop_without_reading(client, redis, "BRPOP", "queue", 0)
        server.kill()
    for _ in range(2):
        assert connect_redis(server.restart())("LRANGE", "queue", 0, -1) == left
        server.kill()


@pytest.mark.slow
def test_elements_return_to_their_end_in_their_order(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    redis.pipeline(
        [("RPUSH", "list", LARGE_JOB, *"abcdef"), ("ZADD", "queue", 1, "x", 2, "y"), ("EXPIRE", "queue", 9000)]
    )
    expiry = redis("PEXPIRETIME", "queue")
    with deaf_client(server.redis_address) as client:
        client.sendall(encode("BLPOP", "list", 0) + encode("BLMPOP", 0, 1, "list", "LEFT", "COUNT", 2))
        client.sendall(encode("BLMPOP", 0, 1, "list", "RIGHT", "COUNT", 2))
        pop_without_reading(client, redis, "BZMPOP", 0, 1, "queue", "MAX", "COUNT", 2)
        assert redis("LRANGE", "list", 0, -1) == [b"c", b"d"]
        server.kill()
    redis = connect_redis(server.restart())
    assert redis("LRANGE", "list", 0, -1) == [LARGE_JOB, b"a", b"b", b"c", b"d", b"e", b"f"]
    assert redis("ZRANGE", "queue", 0, -1, "WITHSCORES") == [b"x", b"1", b"y", b"2"]
    assert redis("PEXPIRETIME", "queue") == expiry
    assert count(server, "resp_returned_elements") == 7


@pytest.mark.slow
def test_a_key_of_another_type_stays_and_the_loss_is_logged(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    redis("RPUSH", "queue", LARGE_JOB)
    with deaf_client(server.redis_address) as client:
        pop_without_reading(client, redis, "BRPOP", "queue", 0)
        redis("SET", "queue", "text")
        server.kill()
    assert connect_redis(server.restart())("GET", "queue") == b"text"
    assert count(server, "resp_dropped_elements") == 1
    until(lambda: any("could not return" in line["msg"] for line in log_lines(server)), 20, "the log says so")


@pytest.mark.slow
@pytest.mark.parametrize("way", ["directly", "through a proxy"])
def test_a_client_that_closes_during_the_pop_leaves_the_job(
    start_server: Start, connect_redis: Connect, way: str
) -> None:
    """A proxy only closes its sending side, and acknowledges whatever it gets afterwards."""
    server = start_server(*REDIS_PORT, "--threads", "1")
    redis, leaving = connect_redis(server), connect_redis(server)
    redis("RPUSH", "queue", "job")
    with slow_syncs(server, 60_000) as has_begun:
        leaving.send(encode("BLPOP", "queue", 0))
        until(has_begun, 20, "the pop has begun")
        assert not has_answer(leaving)
        if way == "directly":
            leaving.close()
        else:
            leaving.socket.shutdown(socket.SHUT_WR)
    assert way == "directly" or leaving.rest() == b""
    until(lambda: count(server, "resp_returned_elements") == 1, 20, "the job is given back")
    assert redis("BLPOP", "queue", 0) == [b"queue", b"job"]


def test_a_reset_in_the_middle_of_the_answer_leaves_the_job(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    redis("RPUSH", "queue", LARGE_JOB)
    with deaf_client(server.redis_address) as client:
        client.sendall(encode("BRPOP", "queue", 0))
        assert client.recv(1) == b"*"
    assert redis("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["silence", "reset"])
def test_a_job_that_is_lost_in_the_network_returns(start_server: Start, connect_redis: Connect, ending: str) -> None:
    """The reset is that of a machine that has started again."""
    server = start_server(*REDIS_PORT, "--send-timeout", "200ms" if ending == "silence" else "10m")
    redis, cut_off = connect_redis(server), begin_wait(server.address, connect_redis(server), "BRPOP", "queue", 0)
    drop_all_packets(cut_off.socket)
    redis("RPUSH", "queue", "job")
    until(lambda: redis("EXISTS", "queue") == 0 or count(server, "resp_returned_elements"), 20, "the pop is durable")
    if ending == "reset":
        until(lambda: timeouts_towards(cut_off.socket) > 0, 20, "the server repeats the answer")
        reset_at_close(cut_off.socket)
        cut_off.close()
    assert redis("BRPOP", "queue", 0) == [b"queue", b"job"]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["close", "silence"])
def test_a_client_that_does_not_take_its_answer_leaves_the_job(
    start_server: Start, connect_redis: Connect, ending: str
) -> None:
    """It cannot read the job later either, so only one worker gets it."""
    server = start_server(*REDIS_PORT, "--send-timeout", "2s")
    redis = connect_redis(server)
    redis("RPUSH", "queue", LARGE_JOB)
    with deaf_client(server.redis_address) as client:
        client.sendall(encode("BRPOP", "queue", 0))
        assert client.recv(1) == b"*"
        if ending == "close":
            client.shutdown(socket.SHUT_WR)
        assert redis("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]
        with client.makefile("rb") as rest, pytest.raises(ConnectionResetError):
            rest.read(len(LARGE_JOB))


@pytest.mark.slow
def test_client_kill_of_a_waiter_that_is_being_served_loses_no_job(start_server: Start, connect_redis: Connect) -> None:
    """The pause before the kill varies with the number of writes, so it comes before, during or after the pop."""
    server = start_server(*REDIS_PORT, "--threads", "3")
    redis = connect_redis(server)
    for number in range(30):
        worker = connect_redis(server)
        kill, queue = ("CLIENT", "KILL", "ID", worker("CLIENT", "ID")), f"queue-{number}"
        begin_wait(server.address, worker, "BRPOP", queue, 0)
        pause = [("WATCH", "other"), ("SET", "other", 1)] * (number % 3)
        assert redis.pipeline([("RPUSH", queue, "job"), *pause, kill])[-1] == 1
        try:
            answer = worker.read()
        except ConnectionError:
            answer = redis("BRPOP", queue, 0)
        assert answer == [queue.encode(), b"job"]
        await_waiters(server.address, 0)


def test_client_kill_in_the_middle_of_the_answer_leaves_the_job(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--send-timeout", "10m")
    redis = connect_redis(server)
    redis("RPUSH", "queue", LARGE_JOB)
    with deaf_client(server.redis_address) as client:
        client.sendall(encode("BRPOP", "queue", 0))
        assert client.recv(1) == b"*"
        assert redis("CLIENT", "KILL", "{}:{}".format(*client.getsockname())) == "OK"
        assert redis("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]
        with client.makefile("rb") as rest, pytest.raises(ConnectionResetError):
            rest.read(len(LARGE_JOB))


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["next command", "close", "reset", "silence", "stop"])
def test_a_job_that_has_arrived_never_returns(start_server: Start, connect_redis: Connect, ending: str) -> None:
    server = start_server(*REDIS_PORT)
    worker = connect_redis(server)
    worker("RPUSH", "queue", "job")
    before = count(server, "batcher_batches")
    assert worker("BLPOP", "queue", 0) == [b"queue", b"job"]
    if ending == "next command":
        worker("PING")
    if ending == "reset":  # Jedis closes every connection so.
        reset_at_close(worker.socket)
    if ending in ("close", "reset"):
        worker.close()
    if ending == "stop":
        server.stop()
    else:
        until(lambda: count(server, "batcher_batches") == before + 2, 20, "the entry is being erased")
        connect_redis(server)("SET", "later", "write")
        server.kill()
    assert connect_redis(server.restart())("BLPOP", "queue", "0.01") == NULL_ARRAY


def test_a_job_needs_no_batch_besides_its_pop(start_server: Start, connect_redis: Connect) -> None:
    """Only the five ticks of a second may add one each."""
    server, jobs = start_server(*REDIS_PORT), 200
    worker = connect_redis(server)
    worker("RPUSH", "queue", *range(jobs))
    before, begun = count(server, "batcher_batches"), time.monotonic()
    assert [int(worker("BLPOP", "queue", 0)[1]) for _ in range(jobs)] == list(range(jobs))
    assert count(server, "batcher_batches") - before <= jobs + 5 * (time.monotonic() - begun) + 1


@pytest.mark.slow
def test_large_jobs_of_many_workers_do_not_make_a_pop_too_large(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    """Without the permission `script`, a pop may load 16 MiB."""
    api_key = create(tmp_path / "keys", "--allow", "read,write")
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    workers, job = [signed_in(connect_redis(server), api_key) for _ in range(20)], b"j" * (1 << 20)
    for _ in range(3):
        for _ in range(len(workers) + 1):
            workers[0]("RPUSH", "queue", job)
        assert all(worker("BLPOP", "queue", 0) == [b"queue", job] for worker in workers)
        assert all(worker("PING") == "PONG" for worker in workers)
        answer = workers[0]("BLPOP", "queue", 0)
        assert not is_error(answer), answer


@pytest.mark.slow
def test_a_job_that_has_arrived_stays_when_a_later_answer_times_out(
    start_server: Start, connect_redis: Connect
) -> None:
    server = start_server(*REDIS_PORT, "--send-timeout", "500ms")
    worker = connect_redis(server)
    worker.pipeline([("SET", "large", LARGE_JOB), ("RPUSH", "queue", "job")])
    worker.send(encode("BLPOP", "queue", 0) + encode("GET", "large") * 40)
    assert worker.read() == [b"queue", b"job"]
    until(lambda: fetch_metrics(server.address).value("armazem_resp_connections") == 0, 20, "the worker is closed")
    server.stop()
    assert connect_redis(server.restart())("EXISTS", "queue") == 0


@pytest.mark.slow
def test_internal_records_are_invisible(start_server: Start) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush", "--send-timeout", "10m")
    check_that_internal_records_are_invisible(server, server)


@pytest.mark.slow
def test_a_worker_that_pauses_on_the_unix_socket_has_the_only_copy(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    server = start_server(*REDIS_PORT, "--redis-socket", tmp_path / "socket", "--send-timeout", "1s")
    redis = connect_redis(server)
    redis("RPUSH", "queue", "job")
    with socket.socket(socket.AF_UNIX) as worker:
        worker.connect(str(tmp_path / "socket"))
        pop_without_reading(worker, redis, "BRPOP", "queue", 0)
        assert redis("BRPOP", "queue", 4) == NULL_ARRAY
        assert worker.recv(100) == encode("queue", "job")
