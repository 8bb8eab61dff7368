"""Lists of keys show the size of a paged collection."""

import random
from collections.abc import Callable

import pytest

from support.client import Client
from support.resp_checks import REDIS_PORT, TINY_PAGES, Connect, Start
from support.server import Server

# The first command of each type adds a member.
COMMANDS = {
    "hash": ["HSET k {number} {text}", "HDEL k {number}"],
    "set": ["SADD k {text}", "SPOP k"],
    "zset": ["ZADD k {number} {text}", "ZREM k {text}", "ZREMRANGEBYRANK k 2 3"],
    "list": ["RPUSH k {text}", "LPOP k", "RPOP k", "LSET k 3 {text}"],
    "stream": ["XADD k * f {text}", "XGROUP CREATE k g 0", "XREADGROUP GROUP g {number} COUNT 1 STREAMS k >"],
}


def listed_size(client: Client) -> int:
    return int(client.request("GET", "/store?keys_only").json()["entries"][0]["size"])


@pytest.mark.parametrize("kind", COMMANDS)
def test_it_is_that_of_the_value(
    start_server: Start,
    connect_redis: Connect,
    make_client: Callable[[Server], Client],
    seeded: random.Random,
    kind: str,
) -> None:
    server = start_server(*REDIS_PORT, *TINY_PAGES)
    redis, client = connect_redis(server), make_client(server)
    for _ in range(10):
        forms = COMMANDS[kind][:1] * 60 + seeded.choices(COMMANDS[kind], k=20)
        lines = [form.format(number=seeded.randrange(300), text="x" * seeded.randint(1, 300)) for form in forms]
        redis.pipeline([line.split() for line in lines])
        assert listed_size(client) == len(client.get_raw("k").body)
    assert client.request("GET", "/store?count").json()["value_bytes"] == listed_size(client)


def test_a_trim_counts_unread_elements_with_the_mean_size(
    start_server: Start, connect_redis: Connect, make_client: Callable[[Server], Client]
) -> None:
    server = start_server(*REDIS_PORT)
    connect_redis(server).pipeline([("RPUSH", "k", *["x" * 99] * 5000), ("LTRIM", "k", 2000, 2299)])
    assert listed_size(make_client(server)) == 300 * 100
