"""A list of keys has its own statement, whose page the server process cuts."""

import contextlib
from itertools import chain
from random import Random
from typing import Any

from support.client import Client
from support.own_servers import Database, await_health
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start, fill, scan_pages


def all_pages(http: Client, query: str) -> list[list[Any]]:
    pages: list[list[Any]] = []
    after = ""
    while True:
        body = http.request("GET", f"/store?{query}{after}").json()
        pages.append([(entry["key"], entry["version"]) for entry in body["entries"]])
        if not body.get("next"):
            return pages
        after = f"&after={body['next']}"


def test_keys_are_those_of_a_list_with_values(database: Database, start_server: Start, seeded: Random) -> None:
    server = start_server(*REDIS_PORT, "--store", database.url)
    await_health(server, "store", "ok", "PostgreSQL")
    names = [f"k:{number:04}" for number in range(1_500)]
    deleted = {*names[300:650], *seeded.sample(names, 200)}
    live = [name for name in names if name not in deleted]
    with RespConnection(server.redis_address) as redis, contextlib.closing(Client(server.address)) as http:
        fill(redis, names)
        assert redis("DEL", *deleted) == len(deleted)
        for limit in 7, 100, 1_000:
            with_values, keys = (all_pages(http, f"prefix=k:&limit={limit}{more}") for more in ("", "&keys_only=true"))
            assert max(map(len, keys)) <= limit
            assert list(chain(*keys)) == list(chain(*with_values))
            assert [name for page in keys for name, _ in page] == live
        assert http.request("GET", "/store?prefix=k:&count=true").json()["count"] == len(live)
        assert [name.decode() for page in scan_pages(redis) for name in page] == live
        assert redis("EVAL", "return #redis.call('keys', 'k:*')", 0) == len(live)
