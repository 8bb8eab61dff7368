"""The search by pattern and type, the routes below /queues, and the metrics of lengths.

Beside a cluster, the figures come from one API process on a SQL store, and the Redis clients use another.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import bearer, create
from support.metrics import fetch_metrics
from support.pubsub import Sides, own_sides
from support.resp import RespConnection
from support.resp_checks import PAGE_SIZES, Start
from support.wait import until
from support.waiting import begin_wait


@pytest.fixture(params=PAGE_SIZES.values(), ids=PAGE_SIZES)
def sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    with own_sides(*request.param, "--length-metrics", 'long,db2=a"b,absent,text') as made:
        yield made


def test_figures(sides: Sides, make_client: Any) -> None:
    server, other = sides.listening, sides.sending
    client = make_client(server)

    def ask(path: str) -> Any:
        return client.request("GET", path).json()

    with RespConnection(other.redis_address) as redis, RespConnection(other.redis_address) as worker:
        redis("RPUSH", "long", *range(3000))
        redis("ZADD", "short", 1, "a")
        redis("SET", "text", "x")
        redis.pipeline([("XADD", "events", f"{n}-0", "n", n) for n in range(1, 6)])
        redis("XGROUP", "CREATE", "events", "g", "0")
        redis("XREADGROUP", "GROUP", "g", "c", "COUNT", 3, "STREAMS", "events", ">")
        redis("SELECT", 2)
        redis("RPUSH", 'a"b', "x", "y")
        begin_wait(other.address, worker, "BLPOP", "idle", 0)
        until(lambda: ask("/queues/waiting") == {"waiting": [{"key": "idle", "clients": 1}]}, 30, "the wait shows")
        assert ask("/queues/waiting?prefix=x") == {"waiting": []}
    until(lambda: ask("/queues/waiting") == {"waiting": []}, 30, "the wait has ended")

    lengths = ask("/queues/lengths?key=long&key=short&key=text&key=absent")["lengths"]
    found = [(one["type"], one.get("count")) for one in lengths]
    assert found == [("list", 3000), ("zset", 1), ("string", None), ("none", 0)]
    group = {"group": "g", "last_id": "3-0", "consumers": 1, "pending": 3, "lag": 2}
    assert ask("/queues/groups?key=events") == {"count": 1, "groups": [group]}
    first = ask("/queues/pending?key=events&group=g&limit=2")
    last = ask(f"/queues/pending?key=events&group=g&after={first['next']}")
    assert [one["id"] for one in first["pending"] + last["pending"]] == ["1-0", "2-0", "3-0"]
    assert "next" not in last

    first = ask("/store?keys_only&type=list,zset&match=*o*&limit=1")
    last = ask(f"/store?keys_only&type=list,zset&match=*o*&after={first['next']}")
    assert [one["key"] for one in first["entries"] + last["entries"]] == ["long", "short"]
    assert ask("/store?keys_only&match=sh*")["examined"] == 1

    def measured() -> dict[tuple[str, str], float]:
        samples = fetch_metrics(server.address).samples.items()
        return {(dict(on)["db"], dict(on)["key"][0]): n for (name, on), n in samples if name == "armazem_key_length"}

    expected = {("0", "l"): 3000, ("2", "a"): 2, ("0", "a"): 0}
    until(lambda: measured() == expected, 30, "the lengths are metrics")

    for path, status in {
        "/queues/lengths": 400,
        "/queues/lengths?" + "&".join(["key=a"] * 201): 400,
        "/queues/groups?key=absent": 404,
        "/queues/groups?key=long": 409,
        "/queues/pending?key=events&group=other": 404,
        "/queues/pending?key=events&group=g&limit=0": 400,
        "/store?match=*": 400,
        "/store?keys_only&type=queue": 400,
    }.items():
        assert client.request("GET", path).status == status, path
    assert client.request("DELETE", "/store?prefix=l&keys_only&match=x").status == 400


def test_permissions(start_server: Start, make_client: Any, tmp_path: Path) -> None:
    file = tmp_path / "keys.jsonl"
    headers = bearer(create(file, "--scope", "read:mine/"))
    client = make_client(start_server("--keys", file))
    for path, status in {
        "/queues/lengths?key=mine/a&key={}b": 200,
        "/queues/waiting?prefix={}": 200,
        "/queues/groups?key={}a": 404,
        "/queues/pending?group=g&key={}a": 404,
        "/store?keys_only&match=*&prefix={}": 200,
    }.items():
        assert client.request("GET", path.format("mine/"), headers).status == status, path
        assert client.request("GET", path.format(""), headers).status == 403, path
