"""As in Redis, the waiting client has the job once its push is answered."""

import pytest

from support.resp_checks import REDIS_PORT, Connect, Start
from support.waiting import begin_wait

QUEUES = {
    "list": ("BLPOP queue 0", "RPUSH queue a b", "LLEN queue"),
    "move": ("BLMOVE queue active LEFT LEFT 0", "LPUSH queue a b", "LLEN queue"),
    "sorted set": ("BZPOPMIN queue 0", "ZADD queue 1 a 2 b", "ZCARD queue"),
}


@pytest.mark.parametrize("threads", [1, 3])
@pytest.mark.parametrize("kind", QUEUES)
def test_nothing_is_left(start_server: Start, connect_redis: Connect, kind: str, threads: int) -> None:
    server = start_server(*REDIS_PORT, "--threads", threads)
    wait, push, length = map(str.split, QUEUES[kind])
    producer, *workers = (connect_redis(server) for _ in range(3))
    for _ in range(20):
        for worker in workers:
            begin_wait(server.address, worker, *wait)
        assert (producer(*push), producer(*length)) == (2, 0)
        assert workers[0].read() != workers[1].read()


def test_a_push_that_adds_nothing_leaves_the_waiter_in_its_place(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    producer, worker = connect_redis(server), begin_wait(server.address, connect_redis(server), "BZPOPMIN", "queue", 0)
    assert (producer("ZADD", "queue", "XX", 1, "a"), producer("ZADD", "queue", 2, "b")) == (0, 1)
    assert worker.read() == [b"queue", b"b", b"2"]
