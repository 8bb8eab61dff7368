"""A flush that has begun finishes, also if its client does not wait for the answer."""

import socket

import pytest

from support.resp import encode
from support.resp_checks import REDIS_PORT, Connect, Start
from support.slow_disk import slow_syncs
from support.wait import until

pytestmark = pytest.mark.slow

CLIENT_TIMEOUT_SECONDS = 1.2
KEYS = [f"key:{number}" for number in range(10_000)]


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
        with socket.create_connection(server.redis_address, CLIENT_TIMEOUT_SECONDS) as impatient:
            impatient.sendall(encode(*command))
            with pytest.raises(TimeoutError):
                impatient.recv(1)
        until(lambda: redis("EXISTS", *KEYS) == 0, 60, "the end of the flush", every=0.2)
    assert redis.pipeline([("SELECT", 0), ("KEYS", "*")]) == ["OK", []]
