"""A job that a full disk has handed out can return."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.celery_jobs import celery_job, copy_of
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, is_error
from support.server import Server
from support.small_disk import SmallDisk, small_disk
from support.wait import until
from support.waiting import begin_wait, has_answer

pytestmark = pytest.mark.usefixtures("owns_process")

JOB = b"j" * 1000
TAKE_DUE = "local job = redis.call('ZRANGE', KEYS[1], 0, 0)[1]; redis.call('ZREM', KEYS[1], job); return job"
WRITES_OF_WORKERS = [
    ("HSET", "unacked", "tag", JOB),
    ("LPUSH", "celery", b'{"headers": {"parent_id": "1"}, "body": "%b"}' % JOB),
    ("SETEX", "celery-task-meta-1", 100, JOB),
    ("ZADD", "retry", 1, b'{"jid":"1","retry_count":0,"args":["%b"]}' % JOB),
    ("RPUSH", "queue:default", b'{"jid":"1","args":["%b"]}' % JOB),
    ("HSET", "rq:worker:1", "birth", JOB),
]


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    with small_disk(tmp_path, 200 * 1024) as made:
        yield made


@pytest.fixture
def full(disk: SmallDisk, start_server: Start, connect_redis: Connect) -> Server:
    """Others have used up all that they may."""
    server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
    redis = connect_redis(server)
    assert redis.pipeline([("RPUSH", "jobs", *[JOB] * 10), ("ZADD", "schedule", 1, JOB)]) == [10, 1]
    (disk.seen / "ballast").write_bytes(bytes(74 * MiB))
    for size in MiB, 20_000, 400:
        while not is_error(redis("HSET", "others", os.urandom(8), os.urandom(size)), "TRYAGAIN"):
            pass
    return server


def assert_withheld(redis: RespConnection) -> None:
    assert_error(redis("RPOP", "jobs"), "TRYAGAIN", "no room")
    assert_error(redis("EVAL", TAKE_DUE, 1, "schedule"), "TRYAGAIN", "no room")
    assert redis("BRPOP", "jobs", 0.1) == NULL_ARRAY


def test_a_connection_puts_back_what_it_has_taken(full: Server, connect_redis: Connect) -> None:
    for take in ("RPOP", "jobs"), ("BRPOP", "jobs", 1), ("LREM", "jobs", 1, JOB), ("EVAL", TAKE_DUE, 1, "schedule"):
        worker = connect_redis(full)
        assert not is_error(worker(*take))
        assert worker("LPUSH", take[0], JOB + b"and its error") == 1


def test_known_workers_need_no_credit(full: Server, connect_redis: Connect) -> None:
    redis = connect_redis(full)
    assert [write[:2] for write in WRITES_OF_WORKERS if is_error(redis(*write))] == []
    assert_error(redis("LPUSH", "celery", '{"headers": {"parent_id": null}}'), "TRYAGAIN")
    assert_error(redis("LPUSH", "queue:default", '{"jid":"1"}'), "TRYAGAIN")


def test_so_does_a_retry_of_dramatiq(full: Server, connect_redis: Connect) -> None:
    redis = connect_redis(full)
    enqueue = ("EVALSHA", redis("SCRIPT", "LOAD", "return redis.call('RPUSH', 'queue', ARGV[1])"), 1, "dramatiq")
    assert_error(redis(*enqueue, '{"kwargs":{"retries":3},"options":{"redis_message_id":"1"}}'), "TRYAGAIN")
    assert redis(*enqueue, '{"options":{"redis_message_id":"1","retries":1}}') == 1


def test_another_connection_puts_back_too(full: Server, connect_redis: Connect) -> None:
    assert connect_redis(full)("LPUSH", "jobs", connect_redis(full)("RPOP", "jobs")) == 10


@pytest.mark.parametrize("end", ["room", "stop"])
def test_it_waits_if_more_has_returned_than_was_taken(full: Server, connect_redis: Connect, end: str) -> None:
    first, second = connect_redis(full), connect_redis(full)
    assert first("HSET", "unacked", "tag", os.urandom(5 * MiB)) == 1
    second.send(encode("LPUSH", "jobs", first("RPOP", "jobs")))
    assert first("BLPOP", "empty", 1.2) == NULL_ARRAY
    assert not has_answer(second)
    first("DEL", "others", "unacked") if end == "room" else full.stop()
    assert second.read() == 10


@pytest.mark.parametrize("end", ["kill", "stop", "close", "room"])
def test_a_job_is_kept_while_its_copy_waits(
    full: Server, disk: SmallDisk, start_server: Start, connect_redis: Connect, end: str
) -> None:
    popping, copying, other = (connect_redis(full) for _ in range(3))
    assert other("LSET", "jobs", -1, job := celery_job("tag")) == "OK"
    for tag in range(28):
        assert other("HSET", "unacked", tag, os.urandom(MiB)) == 1
    copy = copy_of("tag", b"{" + os.urandom(40 * MiB))
    assert popping("BRPOP", "jobs", 1) == [b"jobs", job]
    copying.send(copy)
    assert [copying.read() for _ in range(2)] == ["OK", "QUEUED"]
    assert connect_redis(full)("BRPOP", "jobs", 1) == [b"jobs", JOB]  # This one must not return.
    assert other("BLPOP", "empty", 3) == NULL_ARRAY  # The hand-over's grace passes.
    assert other("HEXISTS", "unacked", "tag") == 0
    assert other("LLEN", "jobs") == 8
    if end == "close":
        copying.close()
        popping.close()
        until(lambda: other("LLEN", "jobs") == 9, 10, "the job returns")
    elif end == "room":
        (disk.seen / "ballast").unlink()
        assert [copying.read() for _ in range(2)] == ["QUEUED", [1, 1]]
    full.kill() if end == "kill" else full.stop()
    restarted = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
    assert connect_redis(restarted)("LLEN", "jobs") == (8 if end == "room" else 9)


def test_many_jobs_return_together(full: Server, connect_redis: Connect) -> None:
    redis = connect_redis(full)
    assert redis("RPUSH", "unacked jobs", *[JOB * 10] * 50) == 50
    assert redis("RPUSH", "batch", *(redis("RPOP", "unacked jobs") for _ in range(50))) == 50


def test_a_task_that_sends_many_does_not_stop_the_workers(full: Server, connect_redis: Connect) -> None:
    redis = connect_redis(full)

    def send(parent: bytes, retries: int) -> object:
        headers = b'{"retries": %d, "parent_id": "%b"}' % (retries, parent)
        return redis("LPUSH", "celery", os.urandom(100_000) + headers)

    assert any(is_error(send(b"many", 0), "TRYAGAIN") for _ in range(100))
    assert not is_error(send(b"many", 1))
    assert not any(is_error(send(b"group %d" % (number // 3), 0)) for number in range(120))
    assert redis("RPOP", "jobs") == JOB


def test_credit_needs_a_removal_of_about_its_size(full: Server, connect_redis: Connect) -> None:
    redis = connect_redis(full)

    def is_refused_after(*command: object) -> bool:
        assert redis(*command) == b"j" * 80
        return is_error(redis("SET", os.urandom(8), os.urandom(60_000)), "TRYAGAIN")

    redis("RPUSH", "unacked jobs", *[b"j" * 80] * 200)
    assert is_refused_after("EVAL", "return redis.call('LINDEX', 'unacked jobs', 0)", 0)
    assert any(is_refused_after("RPOP", "unacked jobs") for _ in range(200))
    assert redis("LPUSH", "jobs", redis("RPOP", "jobs")) == 10


def test_others_leave_the_room_of_a_job(disk: SmallDisk, start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
    worker, other = connect_redis(server), connect_redis(server)
    assert worker("RPUSH", "jobs", JOB * 30) == 1
    (disk.seen / "ballast").write_bytes(bytes(165 * MiB))
    assert worker("RPOP", "jobs") == JOB * 30
    for size in 60_000, 10_000:
        while not is_error(other("HSETNX", "others", os.urandom(8), os.urandom(size)), "TRYAGAIN"):
            pass
    assert worker("LPUSH", "jobs", JOB * 30) == 1


def test_no_job_is_handed_out_when_workers_have_used_their_part(full: Server, connect_redis: Connect) -> None:
    redis, worker = connect_redis(full), connect_redis(full)
    job = worker("RPOP", "jobs")
    for tag in range(33):
        assert redis("HSET", "unacked", tag, os.urandom(MiB)) == 1
    assert_withheld(redis)
    pushed, popped = worker.pipeline([("LPUSH", "retries", job), ("RPOP", "jobs")])
    assert pushed == 1 and is_error(popped, "TRYAGAIN")
    begin_wait(full.address, worker, "BRPOP", "jobs", 0)
    assert redis("DEL", "unacked") == 1
    assert worker.read() == [b"jobs", JOB]


def test_nor_when_another_program_has_taken_it(disk: SmallDisk, start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter))
    assert redis.pipeline([("RPUSH", "jobs", JOB), ("ZADD", "schedule", 1, JOB)]) == [1, 1]
    (disk.seen / "ballast").write_bytes(bytes(178 * MiB))
    assert_withheld(redis)
    assert redis("SET", "lock", 1, "NX", "EX", 30) == "OK"
    assert redis("DEL", "jobs", "schedule") == 2
