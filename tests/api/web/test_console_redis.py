"""What the console shows of the Redis protocol."""

import shutil

import pytest

from support.resp import RespConnection
from support.wait import until


@pytest.fixture
def own(start_server):
    return start_server("--redis-port", "0", "--slow-log", "1ms")


def test_in_the_browser(own, run_node, screenshots):
    if not shutil.which("redis-cli"):
        pytest.skip("redis-cli is not installed")
    host, port = own.address
    code, printed = run_node("console_redis.mjs", f"http://{host}:{port}", screenshots, own.redis_address[1])
    assert code == 0, printed


def test_a_server_used_only_through_redis_is_not_idle(own, make_client):
    client = make_client(own)
    with RespConnection(own.redis_address) as redis:

        def figures():
            redis.pipeline([("SET", "k", 1), ("GET", "k"), ("GET", "k"), *[("PING",)] * 5] * 20)
            cluster = client.request("GET", "/cluster").json()
            return cluster if cluster.get("totals", {}).get("requests_per_second", 0) > 20 else None

        cluster = until(figures, 60, "requests in the totals")
    commands = {one["command"]: one for one in cluster["commands"]}
    assert {name: one.get("kind") for name, one in commands.items()} == {"get": "read", "set": "write", "ping": None}
    reads, writes = commands["get"]["per_second"], commands["set"]["per_second"]
    flows = {one["flow"]: one["per_second"] for one in cluster["flows"]}
    assert (flows["reads"], flows["writes"]) == (reads, writes)
    assert cluster["totals"]["requests_per_second"] == pytest.approx(reads + writes, rel=0.001)
    assert cluster["totals"]["p99_seconds"] > 0
    assert cluster["totals"]["connections"] == 2
    assert cluster["tiers"][0]["processes"][0]["requests_per_second"] == cluster["totals"]["requests_per_second"]


def test_a_slow_command_shows_only_the_beginning_of_its_key(own, make_client):
    client = make_client(own)
    with RespConnection(own.redis_address) as redis:

        def prefixes():
            for database in (0, 3):
                redis("SELECT", database)
                redis("SET", "session:secret:data", b"v" * 1_000_000)
            slow = client.request("GET", "/slow").json().get("slow", [])
            found = {one["prefix"] for one in slow if one["method"] == "set"}
            return found if len(found) > 1 else None

        assert until(prefixes, 60, "slow commands", every=0.3) == {"session:", "\U0010ff00db3/session:"}
