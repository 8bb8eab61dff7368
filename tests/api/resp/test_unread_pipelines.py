"""A client may send a whole pipeline before it reads, and its backlog never makes a command fail."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.contained_server import contained_server
from support.resp import Error, RespConnection, encode
from support.resp_checks import Connect
from support.wait import until

pytestmark = pytest.mark.slow
KEY = "k" * 200
GET = ("GET", KEY)
LARGE = b"j" * 1_000_000


@pytest.mark.parametrize(
    ("mebibytes", "commands"),
    [
        (128, ([GET] * 3_500 + [("MULTI",), *[("LPUSH", "to", LARGE)] * 2, ("EXEC",)]) * 5),
        (256, [GET] * 20_000 + [("MGET", *["large"] * 14)] + [GET] * 70_000),
    ],
    ids=["exec", "mget"],
)
def test_large_commands_amid_a_backlog(connect_redis: Connect, mebibytes: int, commands: list) -> None:
    def errors(redis: RespConnection) -> list[Error]:
        redis.socket.settimeout(120)
        redis.send(b"".join(encode(*command) for command in commands))
        return [answer for _ in commands if isinstance(answer := redis.read(), Error)]

    with contained_server(mebibytes) as server, ThreadPoolExecutor(3) as pool:
        assert connect_redis(server)("MSET", KEY, b"v" * 2_500, "large", LARGE) == "OK"
        assert list(pool.map(errors, [connect_redis(server) for _ in range(3)])) == [[]] * 3


@pytest.mark.parametrize("count", [1_600, 2_800])
def test_many_writes_follow_many_reads(connect_redis: Connect, count: int) -> None:
    value = b"v" * 20_000
    with contained_server(256) as server:
        redis = connect_redis(server)
        assert redis("SET", KEY, value) == "OK"
        assert redis.pipeline([GET] * count + [("SET", KEY, value)] * count) == [value] * count + ["OK"] * count


def test_the_log_says_why_too_long_a_pipeline_is_closed(connect_redis: Connect) -> None:
    with contained_server(128, "--send-timeout", "5s") as server:
        redis = connect_redis(server)
        assert redis("SET", KEY, b"v" * 20_000) == "OK"
        with pytest.raises(ConnectionError):
            redis.socket.sendall(encode(*GET) * 400_000)
        until(lambda: "before it read its answers" in server.log(), 10, "the line of the log")


def test_steady_readers_outlast_the_send_timeout(connect_redis: Connect) -> None:
    value, count = b"v" * 20_000, 10_000

    def read(redis: RespConnection) -> None:
        redis.send(encode("GET", "k" * 80) * count)
        slow_until = time.monotonic() + 50
        for number in range(count):
            assert redis.read() == value
            if number % 10 == 0 and time.monotonic() < slow_until:
                time.sleep(0.2)  # This is the pace of the client.

    with contained_server(1024) as server, ThreadPoolExecutor(2) as pool:
        assert connect_redis(server)("SET", "k" * 80, value) == "OK"
        list(pool.map(read, [connect_redis(server) for _ in range(2)]))
