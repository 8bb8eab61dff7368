"""A job that Celery has popped stays in the store while the server holds up its copy."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.celery_jobs import celery_job, copy_of
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start

pytestmark = pytest.mark.usefixtures("owns_process")


def consume_one(popping: RespConnection, other: RespConnection, copies: bool = True) -> None:
    assert other("LPUSH", "celery", job := celery_job("earlier")) == 1
    assert popping("BRPOP", "celery", 1) == [b"celery", job]
    if copies:
        other.send(copy_of("earlier", job))
        assert [other.read() for _ in range(4)][-1] == [1, 1]
    popping("DEL", "unacked", "unacked_index")


@pytest.mark.parametrize("earlier", [[], [True, False]])
def test_a_consumer_without_copies_gets_its_job_once(
    start_server: Start, connect_redis: Connect, tmp_path: Path, earlier: list[bool]
) -> None:
    server = start_server(*REDIS_PORT, data=tmp_path / "data")
    redis = connect_redis(server)
    for copies in earlier:
        consume_one(redis, connect_redis(server), copies)
    consume_one(connect_redis(server), connect_redis(server))  # A worker shares the queue.
    assert redis("LPUSH", "celery", job := celery_job("tag")) == 1
    assert redis("BRPOP", "celery", 1) == [b"celery", job]
    server.stop()
    assert connect_redis(start_server(*REDIS_PORT, data=tmp_path / "data"))("LLEN", "celery") == 0


@pytest.mark.parametrize(
    ("then", "returned"), [("nothing", 1), ("copy", 0), ("command", 0), ("close", 0), ("pause", 1)]
)
def test_a_stop_returns_only_a_job_whose_copy_it_prevents(
    start_server: Start, connect_redis: Connect, tmp_path: Path, then: str, returned: int
) -> None:
    server = start_server(*REDIS_PORT, data=tmp_path / "data")
    popping, other = connect_redis(server), connect_redis(server)
    consume_one(popping, other)
    assert other("LPUSH", "celery", job := celery_job("tag")) == 1
    assert popping("BRPOP", "celery", 1) == [b"celery", job]
    if then == "copy":
        other.send(copy_of("tag", job))
        assert [other.read() for _ in range(4)][-1] == [1, 1]
    elif then == "command":
        assert popping("PING") == "PONG"
    elif then == "pause":
        assert other("BRPOP", "celery", 2.5) == NULL_ARRAY
    elif then == "close":
        popping.close()
        assert other("BRPOP", "celery", 1.5) == NULL_ARRAY
    server.stop()
    assert connect_redis(start_server(*REDIS_PORT, data=tmp_path / "data"))("LLEN", "celery") == returned


@pytest.mark.parametrize(
    ("size", "index", "end", "returns"),
    [
        (500, "unacked_index", "DISCARD", True),
        (500, "unacked_index", "EXEC", False),
        (500, "seen", "DISCARD", False),
        pytest.param(MiB - 80, "unacked_index", "DISCARD", False, id="a copy that can never fit"),
    ],
)
def test_a_consumer_that_polls_on_gets_the_job_of_a_failed_copy(
    start_server: Start, connect_redis: Connect, size: int, index: str, end: str, returns: bool
) -> None:
    server = start_server(*REDIS_PORT, "--value-max", "1MiB")
    popping, other = connect_redis(server), connect_redis(server)
    assert other("LPUSH", "celery", job := celery_job("tag", size)) == 1
    assert popping("BRPOP", "celery", 1) == [b"celery", job]
    other.pipeline([("MULTI",), ("ZADD", index, 1, "tag"), (end,)])
    assert popping("BRPOP", "empty", 2.5) == NULL_ARRAY  # The hand-over's grace passes.
    assert popping("BRPOP", "celery", 0 if returns else 1) == ([b"celery", job] if returns else NULL_ARRAY)


@pytest.mark.slow
@pytest.mark.parametrize(("earlier", "returned"), [([], 1), ([True], 1), ([False], 0)])
def test_a_job_outlasts_a_worker_that_is_late_with_its_copy(
    start_server: Start, connect_redis: Connect, tmp_path: Path, earlier: list[bool], returned: int
) -> None:
    server = start_server(*REDIS_PORT, data=tmp_path / "data")
    popping, other = connect_redis(server), connect_redis(server)
    for copies in earlier:
        consume_one(popping, other, copies)
    assert other("LPUSH", "celery", job := celery_job("tag")) == 1
    assert popping("BRPOP", "celery", 1) == [b"celery", job]
    assert other("BLPOP", "empty", 5) == NULL_ARRAY  # The usual grace passes.
    other("SET", "after the erasure", 1)
    server.kill()
    assert connect_redis(start_server(*REDIS_PORT, data=tmp_path / "data"))("LLEN", "celery") == returned


@pytest.mark.slow
def test_a_job_is_kept_while_its_copy_lacks_memory(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "256MiB", data=tmp_path / "data")
    popping, copying, other, *uploaders = (connect_redis(server) for _ in range(43))
    upload = encode("SET", "upload", bytes(8 * MiB))[:-9]
    assert other("LPUSH", "celery", job := celery_job("tag", 3 * MiB)) == 1
    copy = copy_of("tag", job)
    with ThreadPoolExecutor(len(uploaders) + 1) as threads, contextlib.ExitStack() as stack:
        stack.callback(server.kill)
        assert popping("BRPOP", "celery", 1) == [b"celery", job]
        copying.send(copy[:1000])
        for uploader in uploaders:
            threads.submit(uploader.send, upload)
        assert other("BLPOP", "empty", 0.5) == NULL_ARRAY
        threads.submit(copying.send, copy[1000:])
        assert other("BLPOP", "empty", 3) == NULL_ARRAY  # The hand-over's grace passes.
    restarted = connect_redis(start_server(*REDIS_PORT, data=tmp_path / "data"))
    assert restarted("EXISTS", "celery", "unacked") != 0
