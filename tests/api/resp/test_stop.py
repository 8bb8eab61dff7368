"""A normal stop first ends the blocking pops, and then serves briefly."""

import pytest

from support.resp import NULL_ARRAY, encode
from support.resp_checks import REDIS_PORT

pytestmark = pytest.mark.usefixtures("owns_process")


def test_a_worker_can_still_note_its_last_job(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    worker, other = connect_redis(server), connect_redis(server)
    assert other("RPUSH", "jobs", "second", "first") == 2
    assert worker("BRPOP", "jobs", 0) == [b"jobs", b"first"]
    server.terminate()
    assert other("BRPOP", "empty", 0.5) == NULL_ARRAY
    worker.send(encode("BRPOP", "jobs", 0.1))
    assert connect_redis(server)("HSET", "running", "first", 1) == 1
    assert worker.rest() == b"", "it gets neither a job nor nil"
    assert server.wait_exit() == 0
    restarted = connect_redis(server.start())
    assert restarted.pipeline([("LRANGE", "jobs", 0, -1), ("HLEN", "running")]) == [[b"second"], 1]
