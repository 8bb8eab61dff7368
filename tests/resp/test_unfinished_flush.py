"""A client that has given up on a flush writes again. The flush must not delete what it writes."""

import socket

import pytest

from support.resp import encode
from support.resp_checks import REDIS_PORT, Connect, Start
from support.slow_disk import slow_syncs
from support.wait import until

CLIENT_TIMEOUT_SECONDS = 1.2
KEYS = [f"key:{number}" for number in range(20_000)]


@pytest.mark.slow
def test_what_a_client_writes_after_its_timeout_stays(start_server: Start, connect_redis: Connect) -> None:
    """The second SADD may change nothing, so the set's version does not show that it is wanted."""
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    redis = connect_redis(server)
    assert redis.pipeline([("MSET", *(part for key in KEYS for part in (key, 1))), ("SADD", "tags", "a")]) == ["OK", 1]

    with slow_syncs(server, 400):
        with socket.create_connection(server.redis_address, CLIENT_TIMEOUT_SECONDS) as impatient:
            impatient.sendall(encode("FLUSHALL"))
            with pytest.raises(TimeoutError):
                impatient.recv(1)
        redis.pipeline([("SADD", "tags", "a"), ("SET", "session", 2), ("SELECT", 1), ("LPUSH", "jobs", "a")])
    until(lambda: b"connected_clients:1\r" in redis("INFO", "clients"), 60, "the end of the flush")
    kept = redis.pipeline([("LLEN", "jobs"), ("SELECT", 0), ("GET", "session"), ("SCARD", "tags")])
    assert kept == [1, "OK", b"2", 1]
