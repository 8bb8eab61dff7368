"""A Redis or Valkey that is no cluster as the cache. tests/store/contract runs the cache's contract on one."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import server_path
from cluster.component import program
from cluster.ports import pick_base
from support.client import Client
from support.metrics import fetch_metrics
from support.own_servers import Database, await_health, listening
from support.resp import RespConnection
from support.server import Server, run_to_exit
from support.uploads import flat, sample, upload
from support.wait import until

Start = Callable[..., Server]
Connect = Callable[[Server], Client]


@contextlib.contextmanager
def redis(folder: Path, port: int) -> Iterator[RespConnection]:
    server = program(*server_path.candidates("redis-server"), "redis-server", package="redis-server")
    command = [server, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--maxmemory", "16mb"]
    with listening(command, port, folder), RespConnection(("127.0.0.1", port)) as connection:
        yield connection


def serve(start_server: Start, database: Database, cache: str) -> Server:
    server = start_server("--store", database.url, "--cache", cache, "--cache-timeout", "2s", "--cache-ttl", "10m")
    await_health(server, "store", "ok")
    return server


def read_until_cached(client: Client, key: str, value: bytes) -> None:
    """Every answer on the way must have the value, too."""

    def is_cached() -> bool:
        answer = client.get_raw(key)
        assert answer.body == value
        return bool(answer.header("Armazem-Source") == "cache")

    until(is_cached, 30, "an answer from the cache")


@pytest.mark.parametrize("path", ["", "/0"])
def test_servers_share_it(
    tmp_path: Path, database: Database, start_server: Start, make_client: Connect, path: str
) -> None:
    port = pick_base()
    with redis(tmp_path, port):
        servers = [serve(start_server, database, f"redis://127.0.0.1:{port}{path}") for _ in range(2)]
        for server in servers:
            await_health(server, "cache", "ok", "a single server")
        writer, reader = map(make_client, servers)
        for value in (b"old", b"new"):
            assert writer.put("key", value).status in (200, 201)
            read_until_cached(reader, "key", value)
        assert writer.delete("key").status == 204
        assert reader.get("key").status == 404


def test_entries_that_come_back_from_its_disk_are_not_served(
    tmp_path: Path, database: Database, start_server: Start, make_client: Connect
) -> None:
    port = pick_base()
    with redis(tmp_path, port) as operator:
        server = serve(start_server, database, f"redis://127.0.0.1:{port}")
        client = make_client(server)
        assert client.put("key", b"old").status == 201
        read_until_cached(client, "key", b"old")
        operator("SAVE")
        assert client.put("key", b"new").status == 200
        read_until_cached(client, "key", b"new")
    with redis(tmp_path, port):
        read_until_cached(client, "key", b"new")
    assert fetch_metrics(server.address).value("armazem_redis_gets_total", result="other-generation") >= 1


def test_a_replica_is_not_used_and_its_entries_stay_unused_after_a_promotion(
    tmp_path: Path, database: Database, start_server: Start, make_client: Connect
) -> None:
    port, other = pick_base(), pick_base() + 1
    with redis(tmp_path, port) as operator, redis(tmp_path, other) as primary:
        primary("ACL", "SETUSER", "default", "-psync", "-sync")  # So the replica keeps its entries.
        server = serve(start_server, database, f"redis://127.0.0.1:{port}")
        client = make_client(server)
        assert client.put("key", b"old").status == 201
        read_until_cached(client, "key", b"old")
        operator("REPLICAOF", "127.0.0.1", other)
        await_health(server, "cache", "failed", "it is a replica")
        assert client.put("key", b"new").status == 200
        until(lambda: client.get_raw("key").body == b"new", 30, "a read from the store")
        assert operator("EXISTS", "armazem:key") == 1
        operator("REPLICAOF", "NO", "ONE")
        read_until_cached(client, "key", b"new")


def test_two_single_servers_are_not_used(tmp_path: Path, database: Database, start_server: Start) -> None:
    first, second = pick_base(), pick_base() + 1
    with redis(tmp_path, first), redis(tmp_path, second):
        server = serve(start_server, database, f"redis://127.0.0.1:{first},127.0.0.1:{second}")
        await_health(server, "cache", "failed", "it must be the only address")


def test_a_missing_permission_is_named_and_logged_once(tmp_path: Path, database: Database, start_server: Start) -> None:
    port = pick_base()
    with redis(tmp_path, port) as operator:
        operator("ACL", "SETUSER", "default", "-info")
        server = serve(start_server, database, f"redis://127.0.0.1:{port}")
        await_health(server, "cache", "failed", "must allow INFO")

        def refreshes() -> float:
            return float(fetch_metrics(server.address).value("armazem_redis_refreshes_total", result="failed"))

        before = refreshes()
        until(lambda: refreshes() >= before + 2, 60, "two more refreshes", every=0.2)
        [line] = [line for line in server.log().splitlines() if "must allow INFO" in line]
        assert f"127.0.0.1:{port}" in line
        operator("ACL", "SETUSER", "default", "+info")
        await_health(server, "cache", "ok")


def test_another_database_is_refused(database: Database) -> None:
    cache = f"redis://127.0.0.1:{pick_base()}/1"
    code, printed = run_to_exit("serve", "--port", 0, "--store", database.url, "--cache", cache)
    assert code != 0 and "only database 0" in printed


def test_a_cached_head_leads_to_the_store(
    tmp_path: Path, database: Database, start_server: Start, make_client: Connect
) -> None:
    port = pick_base()
    with redis(tmp_path, port):
        server = serve(start_server, database, f"redis://127.0.0.1:{port}")
        await_health(server, "cache", "ok")
        client = make_client(server)
        upload(client, "key", "hash", sample("hash", 200))

        def has_hit_the_cache() -> bool:
            answer = client.get_raw("key")
            assert (answer.body, answer.header("Armazem-Source")) == (flat("hash", sample("hash", 200)), "store")
            return bool(fetch_metrics(server.address).value("armazem_cache_lookups_total", result="hit") > 0)

        until(has_hit_the_cache, 30, "a hit on the head")
        assert client.put("key", b"small").status == 200
        read_until_cached(client, "key", b"small")
