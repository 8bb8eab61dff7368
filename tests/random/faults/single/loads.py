"""What other applications do beside the job queues. Each request fits the server's memory, unless it says otherwise."""

import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from random import Random

from faults.single.machine import MiB
from faults.single.traffic import Traffic
from support.resp import RespConnection, encode
from support.server import Server

VALUES, FLUSHED = 1, 2  # These are databases. The jobs are in database 0.
COLD_VALUE_BYTES = 3800
PAGE = 1000
LONG_NAMES = ["p" * length for length in (100, 200, 300)]  # A pipeline must not fit into the system's buffers.


def together(*calls: Callable[[], None]) -> None:
    with ThreadPoolExecutor(len(calls)) as pool:
        for future in [pool.submit(call) for call in calls]:
            future.result()


def cold_pages() -> list[list[str]]:
    """Their values fill the cache of a server with up to 1 GiB."""
    count = 300 * MiB // COLD_VALUE_BYTES
    return [[f"cold:{number:07}" for number in range(first, first + PAGE)] for first in range(0, count, PAGE)]


def prepare(data: Path) -> None:
    """Makes the data directory that each round begins with."""
    with (
        contextlib.closing(Server("--redis-port", "0", data=data)) as server,
        RespConnection(server.start().redis_address) as redis,
    ):
        small_values = [word for name in LONG_NAMES for word in (name, bytes(600))]
        assert redis.pipeline([("SELECT", VALUES), ("MSET", "large", bytes(MiB), *small_values)]) == ["OK", "OK"]
        for page in cold_pages():
            assert redis("MSET", *(word for key in page for word in (key, bytes(COLD_VALUE_BYTES)))) == "OK"


def cold_reads(traffic: Traffic, random: Random) -> None:
    pages = cold_pages()
    for page in random.sample(pages, len(pages)):
        traffic.call(VALUES, b"".join(encode("GET", key) for key in page))


def pipelines(traffic: Traffic, random: Random) -> None:
    name = random.choice(LONG_NAMES)
    count = int(min(traffic.machine.memory, 1024 * MiB) * random.uniform(0.06, 0.09)) // 600
    together(*[partial(traffic.call, VALUES, encode("GET", name) * count)] * random.randint(4, 6))


def many_keys(traffic: Traffic, random: Random) -> None:
    count = random.choice([10_000, 300_000, 1_400_000])
    keys = b"".join(b"$6\r\n%06x\r\n" % number for number in range(count))
    traffic.call(VALUES, b"*%d\r\n$4\r\nMGET\r\n%b" % (count + 1, keys), may_not_fit=count > 10_000)


def large_value(traffic: Traffic, random: Random) -> bytes:
    return bytes(int(min(traffic.machine.memory // 100, 10 * MiB) * random.uniform(0.7, 1)))


def uploads(traffic: Traffic, random: Random) -> None:
    value = large_value(traffic, random)
    over_http = partial(traffic.put, "upload", value)
    over_redis = partial(traffic.call, VALUES, encode("SET", "upload", value) + encode("GET", "upload"))
    together(*random.choices([over_http, over_redis], k=random.randint(4, 20)))


def subscribers(traffic: Traffic, random: Random) -> None:
    channels = [f"channel:{random.getrandbits(64)}" for _ in range(random.choice([1, 1000, 3000]))]
    with contextlib.ExitStack() as stack:
        lines = [stack.enter_context(traffic.redis(0)) for _ in range(random.randint(1, 4))]
        for line in lines:
            traffic.send(line, encode("SUBSCRIBE", *channels))
            traffic.read_messages(line)
        for _ in range(10):
            traffic.call(0, encode("PUBLISH", random.choice(channels), bytes(random.randint(1, 200_000))))
            for line in lines:
                traffic.read_messages(line)


def scripts(traffic: Traffic, random: Random) -> None:
    script = """for i = 1, ARGV[1] do redis.call('HSET', KEYS[1], i, ARGV[2]) end
                local all = redis.call('HGETALL', KEYS[1])
                redis.call('DEL', KEYS[1])
                return all"""
    command = encode("EVAL", script, 1, "scripted", random.randint(100, 10_000), bytes(random.randint(1, 200)))
    together(*[partial(traffic.call, VALUES, command)] * random.randint(1, 4))


def flushes(traffic: Traffic, random: Random) -> None:
    sets = b"".join(encode("SET", number, "cached") for number in range(random.randint(100, 30_000)))
    traffic.call(FLUSHED, sets + encode("FLUSHDB", random.choice(["SYNC", "ASYNC"])))


LOADS = [cold_reads, pipelines, many_keys, uploads, subscribers, scripts, flushes]
