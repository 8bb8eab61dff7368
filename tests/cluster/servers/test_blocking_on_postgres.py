"""Blocking commands and their hand-over with two API processes on one PostgreSQL."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.internal_records import check_that_internal_records_are_invisible
from support.metrics import fetch_metrics
from support.own_servers import Database
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT
from support.server import Server
from support.wait import until
from support.waiting import LARGE_JOB, begin_wait, deaf_client


class Api:
    def __init__(self, database: Database, stack: contextlib.ExitStack) -> None:
        self.server = stack.enter_context(contextlib.closing(Server("--store", database.url, *REDIS_PORT))).start()
        self._stack = stack

    def connect(self) -> RespConnection:
        return self._stack.enter_context(RespConnection(self.server.redis_address))

    def wait(self, *command: object) -> RespConnection:
        return begin_wait(self.server.address, self.connect(), *command)


@pytest.fixture
def apis(database: Database) -> Iterator[list[Api]]:
    with contextlib.ExitStack() as stack:
        yield [Api(database, stack) for _ in range(2)]


def test_a_write_wakes_a_waiter_of_another_process(apis: list[Api]) -> None:
    of_list, of_set = apis[0].wait("BLMOVE", "list", "active", "LEFT", "LEFT", 0), apis[0].wait("BZPOPMIN", "set", 0)
    writer = apis[1].connect()
    writer("EVAL", "return redis.call('rpush', 'list', 'job')", 0)
    assert of_list.read() == b"job"
    writer.pipeline([("MULTI",), ("ZADD", "set", 1, "marker"), ("EXEC",)])
    assert of_set.read() == [b"set", b"marker", b"1"]


def test_an_entry_wakes_the_readers_of_another_process(apis: list[Api]) -> None:
    writer = apis[1].connect()
    writer.pipeline([("XADD", "s", number, "f", "v") for number in range(1, 301)])
    writer("XGROUP", "CREATE", "s", "g", "$")
    plain = apis[0].wait("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
    consumer = apis[0].wait("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">")
    writer("XADD", "s", 301, "f", "new")
    assert plain.read() == consumer.read() == [[b"s", [[b"301-0", [b"f", b"new"]]]]]
    assert writer("XPENDING", "s", "g") == [1, b"301-0", b"301-0", [[b"c", b"1"]]]


def test_each_job_goes_to_one_worker_and_a_stop_repeats_none(apis: list[Api]) -> None:
    workers, jobs = 8, [b"%d" % number for number in range(400)]

    def work(connection: RespConnection) -> list[bytes]:
        return list(iter(lambda: connection("BRPOP", "queue", 0)[1], b"stop"))

    producers = [api.connect() for api in apis]
    with ThreadPoolExecutor(workers) as pool:
        done = pool.map(work, [apis[number % 2].connect() for number in range(workers)])
        for number, job in enumerate(jobs[:100]):
            producers[number % 2]("LPUSH", "queue", job)
        producers[0]("LPUSH", "queue", *jobs[100:], *["stop"] * workers)
        assert sorted(job for share in done for job in share) == sorted(jobs)
    apis[0].server.stop()
    assert producers[1]("EXISTS", "queue") == 0


def test_empty_polls_never_enter_the_write_step(apis: list[Api]) -> None:
    assert apis[0].connect().pipeline([("BRPOP", "a", "b", "0.01")] * 10) == [NULL_ARRAY] * 10
    assert fetch_metrics(apis[0].server.address).value("armazem_batcher_batches_total") == 0


def test_internal_records_are_invisible(database: Database) -> None:
    options = ("--store", database.url, *REDIS_PORT, "--redis-allow-flush", "--send-timeout", "10m")
    with contextlib.closing(Server(*options)) as one, contextlib.closing(Server(*options)) as other:
        check_that_internal_records_are_invisible(one.start(), other.start())


def test_another_process_returns_the_job_of_one_that_was_killed(apis: list[Api]) -> None:
    """That takes the 30 s of a lease."""
    survivor = apis[1].connect()
    survivor("RPUSH", "queue", LARGE_JOB)
    with deaf_client(apis[0].server.redis_address) as client:
        client.sendall(encode("BRPOP", "queue", 0))
        until(lambda: survivor("EXISTS", "queue") == 0, 20, "the pop is durable")
        apis[0].server.kill()
    survivor.socket.settimeout(120)
    assert survivor("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]


@pytest.mark.parametrize(("ending", "left"), [("close", [LARGE_JOB]), ("next command", [])], ids=["close", "command"])
def test_a_job_returns_if_its_worker_closes_while_the_store_fails(
    database: Database, apis: list[Api], ending: str, left: list[bytes]
) -> None:
    """Celery closes when it cannot note the job that it has just popped, and forgets the job."""
    api, answer = apis[0].server, encode("queue", LARGE_JOB)
    redis = apis[0].connect()
    redis("RPUSH", "queue", LARGE_JOB)

    def batches() -> float:
        return float(fetch_metrics(api.address).value("armazem_batcher_batches_total"))

    with deaf_client(api.redis_address) as client, client.makefile("rb") as answers:
        client.sendall(encode("BRPOP", "queue", 0))
        assert answers.read(1) == answer[:1]
        database.restart_as_standby()
        before = batches()
        assert answers.read(len(answer) - 1) == answer[1:]
        if ending == "next command":
            client.sendall(encode("PING"))
            assert answers.readline() == b"+PONG\r\n"
    until(lambda: batches() > before + 1, 60, "the API has failed to erase the entry")
    database.promote()
    until(lambda: redis("SET", "written", "again") == "OK", 60, "the store takes writes")
    api.stop()
    other = apis[1].connect()
    until(lambda: other("LRANGE", "queue", 0, -1) == left, 60, f"{len(left)} jobs are left")
