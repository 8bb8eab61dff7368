"""Blocking commands: what wakes them, in which order, and what ends a wait."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.api_keys import create, keys_command
from support.client import Client
from support.metrics import fetch_metrics
from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, held_bytes, signed_in
from support.server import Server
from support.wait import until
from support.waiting import LARGE_JOB, await_waiters, begin_wait, has_answer, waiting_clients

Wait = Callable[..., RespConnection]

# K is the key. Each has the command that ends the wait, and the answer.
WAITS = {
    "blpop other K 0": ("rpush K a b", ["K", b"a"]),
    "brpop K K 0": ("rpush K a b", ["K", b"b"]),
    "blmove K K-to left right 0": ("rpush K a b", b"a"),
    "brpoplpush K K-to 0": ("rpush K a b", b"b"),
    "blmpop 0 2 other K right count 2": ("rpush K a b c", ["K", [b"c", b"b"]]),
    "bzpopmin other K 0": ("zadd K 1 a 2 b", ["K", b"a", b"1"]),
    "bzpopmax K 0": ("zadd K 1 a 2 b", ["K", b"b", b"2"]),
    "bzmpop 0 1 K max count 2": ("zadd K 1 a 2 b 3 c", ["K", [[b"c", b"3"], [b"b", b"2"]]]),
}


def words(line: str, key: str) -> list[str]:
    return line.replace("other", "K-other").replace("K", key).split()


@pytest.fixture(scope="module")
def own() -> Iterator[Server]:
    """The tests read its metrics, which a cluster's address does not offer. On one thread, no try overtakes another."""
    with contextlib.closing(Server(*REDIS_PORT, "--threads", "1")) as server:
        yield server.start()


@pytest.fixture
def wait(own: Server, connect_redis: Connect) -> Wait:
    await_waiters(own.address, 0)
    return lambda *command: begin_wait(own.address, connect_redis(own), *command)


@pytest.fixture
def writer(own: Server, connect_redis: Connect) -> RespConnection:
    return connect_redis(own)


# ---- These also run on a cluster, through HAProxy.


@pytest.mark.parametrize("line", WAITS)
def test_a_write_ends_the_wait(server: Server, connect_redis: Connect, key: str, line: str) -> None:
    write, expected = WAITS[line]
    waiter, writer = connect_redis(server), connect_redis(server)
    waiter.send(encode("PING") + encode(*words(line, key)) + encode("ECHO", "after"))
    assert waiter.read() == "PONG"
    assert writer("BLPOP", f"{key}-pause", "0.05") == NULL_ARRAY
    assert not has_answer(waiter)
    writer(*words(write, key))
    assert waiter.read() == ([key.encode(), *expected[1:]] if isinstance(expected, list) else expected)
    assert waiter.read() == b"after"


@pytest.mark.parametrize("seconds", [0.001, 0.07, 0.65])
def test_a_timeout_never_comes_early(redis: RespConnection, key: str, seconds: float) -> None:
    begun = time.monotonic()
    assert redis("BZPOPMIN", key, seconds) == NULL_ARRAY
    assert time.monotonic() - begun >= seconds


def test_nothing_waits_inside_multi_or_a_script(redis: RespConnection, key: str) -> None:
    queued = [("BLPOP", key, 0), ("BLMOVE", key, key, "LEFT", "LEFT", 0), ("RPUSH", key, "a"), ("BRPOP", key, 0)]
    assert redis.pipeline([("MULTI",), *queued, ("EXEC",)])[-1] == [NULL_ARRAY, NULL, 1, [key.encode(), b"a"]]
    assert redis("EVAL", "return redis.call('bzpopmin', KEYS[1], 0)", 1, key) == NULL


def test_each_job_goes_to_one_of_many_workers(server: Server, connect_redis: Connect, key: str) -> None:
    """The workers wait for ever, so a lost wake-up stops the test."""
    workers, jobs = 8, [b"%d" % number for number in range(400)]

    def work(connection: RespConnection) -> list[bytes]:
        return list(iter(lambda: connection("BRPOP", f"{key}-other", key, 0)[1], b"stop"))

    producer = connect_redis(server)
    with ThreadPoolExecutor(workers) as pool:
        done = pool.map(work, [connect_redis(server) for _ in range(workers)])
        for job in jobs[:200]:
            producer("LPUSH", key, job)
        producer("LPUSH", key, *jobs[200:], *["stop"] * workers)
        assert sorted(job for share in done for job in share) == sorted(jobs)
    assert producer("EXISTS", key) == 0


# ---- who is woken


def test_waiters_are_served_in_their_order(wait: Wait, writer: RespConnection, key: str) -> None:
    waiters = [wait("BLPOP", key, 0) for _ in range(5)]
    for number, waiter in enumerate(waiters):
        writer("RPUSH", key, number)
        assert waiter.read() == [key.encode(), b"%d" % number]


def test_one_push_serves_as_many_as_it_has_elements(own: Server, wait: Wait, writer: RespConnection, key: str) -> None:
    *served, last = (wait("BLPOP", key, 0) for _ in range(11))
    writer("RPUSH", key, *range(10))
    assert sorted(int(waiter.read()[1]) for waiter in served) == list(range(10))
    await_waiters(own.address, 1)
    assert not has_answer(last)


@pytest.mark.parametrize(
    "commands",
    [
        ["multi", "rpush K early", "del K", "rpush K job", "exec"],
        ["rpush other job", "rename other K"],
        ["rpush other job", "copy other K"],
        ["rpush other job", "lmove other K left left"],
        ["select 1", "rpush K job", "move K 0"],
        ["eval redis.call('rpush',ARGV[1],'job') 0 K"],
    ],
    ids=["exec", "rename", "copy", "lmove", "move", "script"],
)
def test_every_kind_of_write_wakes(wait: Wait, writer: RespConnection, key: str, commands: list[str]) -> None:
    waiter = wait("BLPOP", key, 0)
    writer.pipeline([words(line, key) for line in commands])
    assert waiter.read() == [key.encode(), b"job"]


def test_a_write_over_http_wakes(own: Server, wait: Wait, key: str) -> None:
    waiter = wait("BLPOP", key, 0)
    with contextlib.closing(Client(own.address)) as client:
        body = json.dumps({"key": key, "type": "list", "value": ["job"]}).encode()
        assert client.request("PUT", "/store", {"Content-Type": "application/json"}, body).status == 201
    assert waiter.read() == [key.encode(), b"job"]


def test_a_waiter_for_another_type_neither_fails_nor_holds_up(wait: Wait, writer: RespConnection, key: str) -> None:
    of_list, of_set = wait("BLPOP", key, 0), wait("BZPOPMIN", key, 0)
    writer("ZADD", key, 1, "member")
    assert of_set.read() == [key.encode(), b"member", b"1"]
    writer("RPUSH", key, "job")
    assert of_list.read() == [key.encode(), b"job"]


def test_a_move_that_fails_passes_its_wake_up_on(wait: Wait, writer: RespConnection, key: str) -> None:
    writer("SET", f"{key}-string", "text")
    failing, moving = wait("BRPOPLPUSH", key, f"{key}-string", 0), wait("BRPOPLPUSH", key, f"{key}-next", 0)
    last = wait("BLPOP", f"{key}-next", 0)
    writer("RPUSH", key, "job")
    assert_error(failing.read(), "WRONGTYPE")
    assert moving.read() == b"job"
    assert last.read() == [f"{key}-next".encode(), b"job"]


def test_an_entry_wakes_one_consumer_of_each_group(start_server: Start, connect_redis: Connect, key: str) -> None:
    """It counts transactions. The module's server also makes some for the hand-over of earlier tests."""
    own = start_server(*REDIS_PORT, "--threads", "1")
    writer = connect_redis(own)

    def wait(*command: object) -> RespConnection:
        return begin_wait(own.address, connect_redis(own), *command)

    def read_of(group: str, consumer: object) -> tuple[object, ...]:
        return "XREADGROUP", "GROUP", group, consumer, "COUNT", 1, "BLOCK", 0, "STREAMS", key, ">"

    def entry(number: int) -> list[object]:
        return [[key.encode(), [[b"%d-0" % number, [b"f", b"v"]]]]]

    def writes() -> float:
        return float(fetch_metrics(own.address).value("armazem_store_transactions_total", ending="done"))

    for group in ("many", "few"):
        writer("XGROUP", "CREATE", key, group, "$", "MKSTREAM")
        writer.pipeline([("XGROUP", "CREATECONSUMER", key, group, number) for number in range(10)])
    first, *others = (wait(*read_of("many", number)) for number in range(10))
    of_other_group = wait(*read_of("few", 0))
    before = writes()
    writer("XADD", key, 1, "f", "v")
    assert first.read() == of_other_group.read() == entry(1)
    assert writes() - before == 3

    begin_wait(own.address, first, *read_of("few", 0))
    writer("XADD", key, 2, "f", "v")
    assert first.read() == others[0].read() == entry(2)
    writer("XGROUP", "DESTROY", key, "many")
    for consumer in others[1:]:
        assert_error(consumer.read(), "NOGROUP")


# ---- what ends a wait, and what it costs


def test_a_client_that_closes_leaves_the_job_to_the_next(
    own: Server, wait: Wait, writer: RespConnection, key: str
) -> None:
    gone, staying = wait("BLPOP", key, 0), wait("BLPOP", key, 0)
    gone.close()
    writer("RPUSH", key, "job")
    assert staying.read() == [key.encode(), b"job"]
    wait("BLPOP", key, 0).close()
    await_waiters(own.address, 0)


def test_empty_polls_write_nothing(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    polls = [words(line.replace(" 0", " 0.001", 1), "queue") for line in WAITS] * 5
    before = fetch_metrics(server.address).value("armazem_batcher_batches_total")
    assert redis.pipeline(polls) == [NULL_ARRAY] * len(polls)
    metrics = fetch_metrics(server.address)
    assert metrics.value("armazem_batcher_batches_total") == before
    assert metrics.value("armazem_resp_commands_total", command="blpop") == 5


@pytest.mark.slow
def test_no_timeout_of_the_server_ends_a_wait(start_server: Start, connect_redis: Connect) -> None:
    brief = (word for name in ("idle", "body", "header", "send") for word in (f"--{name}-timeout", "2s"))
    server = start_server(*REDIS_PORT, *brief)
    waiter, writer = connect_redis(server), connect_redis(server)
    waiter.send(encode("BLPOP", "queue", "1e12") + encode("PING")[:5])
    assert writer("BLPOP", "pause", 3) == NULL_ARRAY
    writer("RPUSH", "queue", "job")
    assert waiter.read() == [b"queue", b"job"]
    assert fetch_metrics(server.address).value("armazem_resp_command_duration_seconds_count", command="blpop") == 2


def test_a_stop_ends_waits_as_a_timeout_does(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--grace", "10m")
    waiter = begin_wait(server.address, connect_redis(server), "BLPOP", "queue", 0)
    server.stop()
    assert waiter.rest() == b"*-1\r\n"


@pytest.mark.slow
def test_revocation_ends_a_wait(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    doomed, other = (create(file, "--allow", "read,write") for _ in range(2))
    server = start_server(*REDIS_PORT, "--keys", file, "--admin-listen", "127.0.0.1:0")
    revoked, staying = (
        begin_wait(server.admin_address, signed_in(connect_redis(server), api_key), "BLPOP", "queue", 0)
        for api_key in (doomed, other)
    )
    keys_command("revoke", "--keys", file, doomed[:16])
    assert_error(revoked.read(), "NOAUTH")
    signed_in(connect_redis(server), other)("RPUSH", "queue", "job")
    assert staying.read() == [b"queue", b"job"]


@pytest.mark.slow
def test_a_waiter_keeps_no_memory_of_earlier_commands(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    worker = connect_redis(server)
    worker.send(encode("RPUSH", "queue", LARGE_JOB) + encode("BLPOP", "queue", 0) * 2 + encode("ECHO", "after"))
    assert [worker.read(), worker.read()] == [1, [b"queue", LARGE_JOB]]
    await_waiters(server.address, 1)
    until(lambda: held_bytes(server.address, "held_answer") == 0, 20, "the room for answers is given back")
    until(lambda: held_bytes(server.address) < 10_000, 20, "the input buffer is given back")
    connect_redis(server)("RPUSH", "queue", LARGE_JOB)
    assert [worker.read(), worker.read()] == [[b"queue", LARGE_JOB], b"after"]


@pytest.mark.slow
def test_waiters_count_against_their_clients_share(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB")
    many_keys = encode("BLPOP", *(f"queue-{number}" for number in range(2000)), 0)
    waiters = [connect_redis(server) for _ in range(12)]

    def is_refused(waiter: RespConnection) -> bool:
        before = waiting_clients(server.address)
        waiter.send(many_keys)
        until(lambda: has_answer(waiter) or waiting_clients(server.address) > before, 20, "it waits or is refused")
        return has_answer(waiter)

    refused = next(filter(is_refused, waiters))
    assert refused is not waiters[0]
    assert_error(refused.read(), "OOM", "--memory-budget")
    for waiter in waiters:
        waiter.close()
    until(lambda: held_bytes(server.address) == 0, 20, "the share is given back")
