"""A job that a full disk has handed out can return."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, is_error
from support.server import Server
from support.small_disk import SmallDisk, small_disk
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


def test_another_connection_waits_for_room(full: Server, connect_redis: Connect) -> None:
    first, second = connect_redis(full), connect_redis(full)
    second.send(encode("LPUSH", "jobs", first("RPOP", "jobs")))
    assert first("BLPOP", "empty", 1.2) == NULL_ARRAY
    assert not has_answer(second)
    assert first("DEL", "others") == 1
    assert second.read() == 10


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
    assert redis("DEL", "jobs", "schedule") == 2
