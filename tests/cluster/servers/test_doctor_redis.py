"""`armazem doctor` finds what is planted in a real Redis."""

import contextlib
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from cluster.ports import pick_base
from support.certificate import Certificate
from support.doctor import Report, doctor
from support.own_servers import Database
from support.redis_server import RedisServer
from support.server import run_to_exit
from support.wait import until

StartRedis = Callable[..., RedisServer]
Examine = Callable[[str], Report]


@pytest.fixture
def start_redis(tmp_path: Path) -> Iterator[StartRedis]:
    with contextlib.ExitStack() as stack:
        yield lambda *args, **more: stack.enter_context(contextlib.closing(RedisServer(tmp_path, *args, **more)))


@pytest.fixture(scope="module")
def examine(module_database: Database) -> Examine:
    assert run_to_exit("migrate", "--store", module_database.url)[0] == 0
    return lambda cache: doctor("--store", module_database.url, "--cache", cache)


def tell(server: RedisServer, *words: object) -> object:
    with server.connect() as connection:
        return connection(*words)


def is_up(node: RedisServer) -> bool:
    return "cluster_state:ok" in str(tell(node, "CLUSTER", "INFO"))


def test_a_healthy_server_gets_no_write(start_redis: StartRedis, examine: Examine) -> None:
    server = start_redis()
    report = examine(server.url)
    assert report.wrong == set()
    for check in ("connection", "version", "permissions", "topology"):
        assert report.text(f"ok cache {check}"), report.printed
    assert "rdb_changes_since_last_save:0" in str(tell(server, "INFO", "persistence"))


def test_tls(tmp_path: Path, start_redis: StartRedis, examine: Examine) -> None:
    certificate = Certificate(tmp_path).make()
    url = f"rediss://127.0.0.1:{start_redis(certificate=certificate).tls_port}"
    assert examine(f"{url}?ca={certificate.file}").wrong == set()
    examine(url).assert_only("problem cache connection", "TLS")


@pytest.mark.parametrize("rule", ["-get", "-getrange", "-set", "-del", "-eval", "-evalsha", "-info", "resetkeys"])
def test_the_command_that_it_prints_restores_a_permission(start_redis: StartRedis, examine: Examine, rule: str) -> None:
    server = start_redis()
    tell(server, "ACL", "SETUSER", "app", "on", ">the-password", "~armazem:*", "+@all", rule)
    url = server.url.replace("//", "//app:the-password@")
    report = examine(url)
    report.assert_only("problem cache permissions")
    advice = report.text("problem cache permissions")
    tell(server, *advice[advice.index("ACL SETUSER app") :].split())
    assert examine(url).wrong == set()


@pytest.mark.parametrize("options", [("--requirepass", "another"), ("--rename-command", "AUTH", "")])
def test_a_password_that_is_refused(start_redis: StartRedis, examine: Examine, options: tuple[str, ...]) -> None:
    url = start_redis(*options).url.replace("//", "//:the-password@")
    examine(url).assert_only("problem cache connection", "log-in refused")


@pytest.mark.parametrize(("setting", "error"), [("maxmemory", "OOM"), ("min-replicas-to-write", "NOREPLICAS")])
def test_a_server_that_refuses_writes(start_redis: StartRedis, examine: Examine, setting: str, error: str) -> None:
    server = start_redis()
    tell(server, "CONFIG", "SET", setting, 1)
    examine(server.url).assert_only("problem cache commands", error)


def test_a_replica_and_two_single_servers(start_redis: StartRedis, examine: Examine) -> None:
    first, second = start_redis(), start_redis()
    examine(f"{first.url},127.0.0.1:{second.address[1]}").assert_only("problem cache topology", "several addresses")
    tell(second, "REPLICAOF", *first.address)
    examine(second.url).assert_only("problem cache topology", "replica")


def test_a_cluster_without_all_slots_or_with_a_dead_node(start_redis: StartRedis, examine: Examine) -> None:
    bus = pick_base()
    first, second = (
        start_redis("--cluster-enabled", "yes", "--cluster-port", port, "--cluster-config-file", f"{port}.conf")
        for port in (bus, bus + 1)
    )
    examine(first.url).assert_only("problem cache topology", "no node serves 16384")
    tell(first, "CLUSTER", "ADDSLOTSRANGE", 0, 16000)
    examine(first.url).assert_only("problem cache topology", "no node serves 383")
    tell(second, "CLUSTER", "ADDSLOTSRANGE", 16001, 16383)
    tell(first, "CLUSTER", "MEET", *second.address, bus + 1)
    until(lambda: "16001-16383" in str(tell(first, "CLUSTER", "NODES")), 60, "the nodes to meet")
    for node in (first, second):
        until(partial(is_up, node), 60, "the cluster to be up")
    assert examine(first.url).wrong == set()
    for node in (first, second):
        tell(node, "CONFIG", "SET", "maxmemory", 1)
        examine(first.url).assert_only("problem cache commands", f"127.0.0.1:{node.address[1]} answers: OOM")
        tell(node, "CONFIG", "SET", "maxmemory", "256mb")
    second.close()
    examine(first.url).assert_only("problem cache connection", f"127.0.0.1:{second.address[1]}", "announces")
