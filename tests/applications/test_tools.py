"""Monitors and dashboards for Redis, unchanged. What they show must agree with the store.

Each test has an empty store to itself. Beside a cluster, that is a SQL store.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import pytest

import toolchains
from endpoint import Endpoint
from support import api_keys
from support.held_port import held_port
from support.metrics import parse
from support.pubsub import own_sides, subscribed
from support.resp import RespConnection, encode
from support.resp_checks import fill, signed_in
from support.wait import until
from web_program import serving


@dataclass(frozen=True)
class Store:
    endpoint: Endpoint

    def connect(self) -> RespConnection:
        connection = RespConnection((self.endpoint.host, self.endpoint.port))
        return signed_in(connection, self.endpoint.password) if self.endpoint.password else connection


@pytest.fixture(scope="module", params=[pytest.param("without-key", marks=pytest.mark.repeats), "with-key"])
def store(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Store]:
    keys = tmp_path_factory.mktemp("keys") / "keys.jsonl"
    password = api_keys.create(keys, "--allow", "read,write,delete,script") if request.param == "with-key" else None
    with own_sides("--redis-allow-flush", *(["--keys", keys] if password else [])) as sides:
        yield Store(Endpoint(*sides.listening.redis_address, password))


@pytest.fixture
def redis(store: Store) -> Iterator[RespConnection]:
    with store.connect() as connection:
        assert connection("FLUSHALL") == "OK"
        yield connection


def add_all_types(redis: RespConnection) -> None:
    """Adds 1,505 keys. The list, the hash and the sorted set have pages."""
    fill(redis, (f"page:{number}" for number in range(1499)))
    redis("SET", "page:home", "x" * 70_000, "EX", 1000)
    redis("RPUSH", "jobs", *range(3000))
    redis("HSET", "users", *(word for number in range(400) for word in (number, "name")))
    redis("SADD", "tags", "a", "b", "c")
    redis("ZADD", "due", *(word for number in range(500) for word in (number, number)))
    redis.pipeline([("XADD", "events", "*", "n", number) for number in range(7)])


def test_redis_exporter(store: Store, redis: RespConnection, tmp_path: Path) -> None:
    toolchains.need("prometheus-redis-exporter")
    add_all_types(redis)
    redis.pipeline([("SELECT", 2), ("MSET", "a", 1, "b", 2), ("SELECT", 0), ("XGROUP", "CREATE", "events", "all", 0)])
    redis("XREADGROUP", "GROUP", "all", "reader", "COUNT", 4, "STREAMS", "events", ">")
    port, endpoint = held_port(), store.endpoint
    command = ["prometheus-redis-exporter", f"-web.listen-address=127.0.0.1:{port}", "-export-client-list"]
    command += [f"-redis.addr={endpoint.host}:{endpoint.port}", "-check-keys=db0=jobs", "-check-streams=db0=events"]
    with (
        store.connect() as waiter,
        store.connect() as subscriber,
        serving(command, port, endpoint.environment, tmp_path) as exporter,
    ):
        waiter.send(encode("BLPOP", "idle", 0))
        subscribed(subscriber, "SUBSCRIBE", "a", "b")
        until(lambda: b"blocked_clients:1\r" in redis("INFO", "clients"), 20, "one client waits")
        until(lambda: b"db0:keys=1505," in redis("INFO", "keyspace"), 60, "the keys are counted")
        metrics = parse(exporter.text("/metrics"))
    assert (metrics.value("redis_up"), metrics.value("redis_exporter_last_scrape_error", err="")) == (1, 0)
    assert [metrics.value("redis_db_keys", db=f"db{number}") for number in range(3)] == [redis("DBSIZE"), 0, 2]
    assert metrics.value("redis_db_keys_expiring", db="db0") == 1
    assert metrics.value("redis_key_size", db="db0", key="jobs") == 3000
    assert metrics.total("redis_stream_length", stream="events") == 7
    assert metrics.total("redis_stream_group_messages_pending", group="all") == 4
    assert (metrics.value("redis_blocked_clients"), metrics.value("redis_pubsub_channels")) == (1, 2)
    assert metrics.value("redis_connected_clients") >= 4
    assert metrics.total("redis_connected_clients_details", flags="b") == 1
    assert metrics.value("redis_commands_total", cmd="xreadgroup") == 1
    assert metrics.value("redis_memory_used_bytes") > 1 << 20


@pytest.mark.parametrize("mode", ["--bigkeys", "--memkeys"])
def test_redis_cli_finds_the_largest_keys(store: Store, redis: RespConnection, mode: str) -> None:
    toolchains.need("redis-cli")
    add_all_types(redis)
    report = store.endpoint.run("redis-cli", "-h", store.endpoint.host, "-p", str(store.endpoint.port), mode)
    assert f"Sampled {redis('DBSIZE')} keys" in report
    largest = re.findall(r"^Biggest +\w+ found \W+([\w:]+)\W+ has (\d+)", report, re.MULTILINE)
    sizes = {"page:home": 70_000, "jobs": 3000, "users": 400, "tags": 3, "due": 500, "events": 7}
    if mode == "--memkeys":
        sizes = {name: redis("MEMORY", "USAGE", name) for name in sizes}
    assert {name: int(size) for name, size in largest} == sizes
    assert re.search(r"^1500 strings with", report, re.MULTILINE)


def test_redis_commander(store: Store, redis: RespConnection, tmp_path: Path) -> None:
    add_all_types(redis)
    until(lambda: b"db0:keys=1505," in redis("INFO", "keyspace"), 60, "the keys are counted")
    port, endpoint = held_port(), store.endpoint
    command = toolchains.node_dashboard("node_modules/redis-commander/bin/redis-commander.js")
    command += ["--noload", "--nosave", "--address=127.0.0.1", f"--port={port}"]
    command += [f"--redis-host={endpoint.host}", f"--redis-port={endpoint.port}"]
    command += [f"--redis-password={endpoint.password}"] if endpoint.password else []
    with serving(command, port, endpoint.environment, tmp_path) as commander:
        (server,) = until(
            lambda: [one for one in commander.json("/apiv2/server/info")["data"] if one.get("info")], 60, "it connects"
        )
        assert {row["key"]: row["value"] for row in server["info"]}["Db0"].startswith(f"keys={redis('DBSIZE')},")
        connection = quote(server["connectionId"])
        tree = [node["text"] for node in commander.json(f"/apiv2/keystree/{connection}")["data"]]
        assert tree == ["due (500)", "events (7)", "jobs (3000)", "page:* (1500)", "tags (3)", "users"]
        jobs = commander.json(f"/apiv2/key/{connection}/jobs?index=2990")
        assert (jobs["length"], jobs["items"][-1]["value"]) == (3000, "2999")
        assert len(commander.json(f"/apiv2/key/{connection}/users")["data"]) == 400


def test_the_web_ui_of_sidekiq(store: Store, redis: RespConnection, tmp_path: Path) -> None:
    port = held_port()
    with serving([*toolchains.sidekiq("web.rb"), port], port, store.endpoint.environment, tmp_path) as web:
        stats = web.json("/stats")
        assert stats["sidekiq"]["enqueued"] == redis("LLEN", "queue:mail") == 300
        assert stats["sidekiq"]["scheduled"] == redis("ZCARD", "schedule") == 4
        shown = {"redis_version", "uptime_in_days", "connected_clients", "used_memory_human", "used_memory_peak_human"}
        assert {*stats["redis"]} == shown == shown & {*re.findall(r'<h3 id="(\w+)">\d', web.text("/"))}
        assert web.json("/stats/queues") == {"mail": 300}
        assert "guest 299" in web.text("/queues/mail")
        assert web.text("/scheduled").count("Greet") == 4
        for page in ("/queues", "/busy", "/retries", "/morgue"):
            assert "Sidekiq" in web.text(page)


def test_bull_board(store: Store, redis: RespConnection, tmp_path: Path) -> None:
    port = held_port()
    command = [*toolchains.node_dashboard("bull-board.mjs"), port]
    with serving(command, port, store.endpoint.environment, tmp_path) as board:
        (queue,) = board.json("/api/queues?activeQueue=mail&status=failed")["queues"]
        stored = {"waiting": redis("LLEN", "bull:mail:wait"), "active": redis("LLEN", "bull:mail:active")}
        stored |= {state: redis("ZCARD", f"bull:mail:{state}") for state in ("completed", "failed", "delayed")}
        assert stored == {"waiting": 300, "active": 1, "completed": 3, "failed": 2, "delayed": 4}
        assert {state: count for state, count in queue["counts"].items() if count} == stored
        assert [job["failedReason"] for job in queue["jobs"]] == ["on purpose"] * 2
        (worker,) = board.json("/api/queues/mail/workers")["workers"]
        assert "postman" in str(worker)
        stats = board.json("/api/redis/stats")
        assert (stats["port"], stats["mode"]) == (store.endpoint.port, "standalone")
        assert 0 < stats["memory"]["used"] <= stats["memory"]["peak"] < stats["memory"]["total"]
        assert stats["clients"]["connected"] >= 3


def test_rq_dashboard(store: Store, redis: RespConnection, tmp_path: Path) -> None:
    python, port, endpoint = toolchains.python_dashboards(), held_port(), store.endpoint
    endpoint.run(python, toolchains.PROGRAMS / "python-dashboards/enqueue.py")
    command = [python, "-m", "rq_dashboard", "--bind=127.0.0.1", f"--port={port}", f"--redis-url={endpoint.url}"]
    with serving(command, port, endpoint.environment, tmp_path) as dashboard:
        (queue,) = dashboard.json("/0/data/queues.json")["queues"]
        shown = [queue[name] for name in ("count", "finished_job_registry_count", "failed_job_registry_count")]
        stored = [redis("LLEN", "rq:queue:mail"), redis("ZCARD", "rq:finished:mail"), redis("ZCARD", "rq:failed:mail")]
        assert shown == stored == [300, 3, 2]
        failed = dashboard.json("/0/data/jobs/mail/failed/8/asc/1.json")["jobs"]
        assert ["ValueError" in job["exc_info"] for job in failed] == [True, True]
        assert dashboard.json("/0/data/workers.json") == {"workers": []}
        assert "RQ" in dashboard.text("/")
