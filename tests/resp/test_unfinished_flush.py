"""A flush that has begun finishes, also if its client does not wait for the answer."""

import socket

import pytest

from support.resp import encode
from support.resp_checks import REDIS_PORT, Connect, Start
from support.server import Server
from support.slow_disk import slow_syncs
from support.wait import until

pytestmark = pytest.mark.slow

CLIENT_TIMEOUT_SECONDS = 1.2
KEYS = [f"key:{number}" for number in range(10_000)]


def time_out(server: Server, *command: str) -> None:
    with socket.create_connection(server.redis_address, CLIENT_TIMEOUT_SECONDS) as impatient:
        impatient.sendall(encode(*command))
        with pytest.raises(TimeoutError):
            impatient.recv(1)


@pytest.mark.parametrize(("command", "databases"), [(("FLUSHDB", "ASYNC"), [0]), (("FLUSHALL",), [0, 1])])
def test_a_client_that_times_out_leaves_no_keys(
    start_server: Start, connect_redis: Connect, command: tuple[str, ...], databases: list[int]
) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    redis = connect_redis(server)
    for database in databases:
        assert (
            redis.pipeline([("SELECT", database), ("MSET", *(part for key in KEYS for part in (key, 1)))]) == ["OK"] * 2
        )

    with slow_syncs(server, 400):
        time_out(server, *command)
        until(lambda: redis("EXISTS", *KEYS) == 0, 60, "the end of the flush", every=0.2)
    assert redis.pipeline([("SELECT", 0), ("KEYS", "*")]) == ["OK", []]


def test_what_the_client_writes_after_its_timeout_stays(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    redis = connect_redis(server)
    assert redis("MSET", *(part for key in KEYS for part in (key, 1))) == "OK"
    rewritten, *others = sorted(KEYS, reverse=True)

    with slow_syncs(server, 400):
        time_out(server, "FLUSHALL")
        later = [("MSET", rewritten, 2, "session", 3), ("SELECT", 1), ("LPUSH", "jobs", "a"), ("SELECT", 0)]
        assert redis.pipeline(later) == ["OK", "OK", 1, "OK"]
        until(lambda: redis("EXISTS", *others) == 0, 60, "the end of the flush", every=0.2)
    until(lambda: b"connected_clients:1\r" in redis("INFO", "clients"), 60, "the end of its connection")
    assert redis.pipeline([("MGET", rewritten, "session"), ("SELECT", 1), ("LLEN", "jobs")]) == [[b"2", b"3"], "OK", 1]
