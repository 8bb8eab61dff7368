"""What an API key learns about other clients from INFO, CLIENT, SLOWLOG and MONITOR."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from support.api_keys import create, keys_command
from support.introspection import client_list, info, key_counts
from support.pubsub import read_to_the_end
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, assert_error, is_error, log_lines, signed_in
from support.server import Server
from support.wait import until

SCOPES = {
    "tenant": ["read,write,script:mine/"],
    "application": ["read,write,script"],
    "metrics": ["metrics"],
    "admin": ["admin", "read:mine/"],
    "operator": ["admin,read"],
    "doomed": ["admin,read"],
}
SignIn = Callable[[str], RespConnection]


@dataclass(frozen=True)
class Guarded:
    server: Server
    file: Path
    keys: dict[str, str]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    file = tmp_path_factory.mktemp("keys") / "keys.jsonl"
    keys = {name: create(file, *(f"--scope={one}" for one in scopes)) for name, scopes in SCOPES.items()}
    with contextlib.closing(Server(*REDIS_PORT, "--keys", file, "--slow-log", "10ms", "--script-time", "20ms")) as made:
        yield Guarded(made.start(), file, keys)


@pytest.fixture
def sign_in(guarded: Guarded, connect_redis: Connect) -> SignIn:
    return lambda name: signed_in(connect_redis(guarded.server), guarded.keys[name])


@pytest.mark.parametrize(
    ("command", "allowed"),
    [
        ("SLOWLOG LEN", "metrics admin operator"),
        ("SLOWLOG GET", "metrics admin operator"),
        ("SLOWLOG RESET", "admin operator"),
        ("CLIENT KILL TYPE replica", "admin operator"),
        ("MONITOR", "operator"),
    ],
)
def test_each_command_needs_its_permission(sign_in: SignIn, command: str, allowed: str) -> None:
    names = [name for name in SCOPES if name != "doomed"]
    assert [name for name in names if not is_error(sign_in(name)(*command.split()), "NOPERM")] == allowed.split()


def test_a_stranger_learns_nothing(guarded: Guarded, connect_redis: Connect) -> None:
    for command in ("INFO", "CLIENT LIST", "CLIENT KILL TYPE normal", "SLOWLOG GET", "MONITOR"):
        assert_error(connect_redis(guarded.server)(*command.split()), "NOAUTH")


def test_a_key_with_a_prefix_gets_no_figures_of_the_server(sign_in: SignIn) -> None:
    sign_in("application")("SET", "theirs", 1)
    for name in ("application", "metrics"):
        assert key_counts(info(sign_in(name), "all")) == {0: 1}
    figures = info(sign_in("tenant"), "all")
    headings = [name for name in figures if name.startswith("#")]
    assert headings == ["# Server", "# Memory", "# Persistence", "# Replication", "# Cluster"]
    assert {"used_memory", "process_id", "os"}.isdisjoint(figures)
    assert (figures["maxmemory_policy"], figures["loading"]) == ("noeviction", "0")


def test_only_an_admin_lists_and_ends_the_connections_of_other_keys(guarded: Guarded, sign_in: SignIn) -> None:
    tenant, worker, other, admin = (sign_in(name) for name in ("tenant", "tenant", "application", "admin"))
    tenant_id = guarded.keys["tenant"][:16]
    until(lambda: [line["api-key"] for line in client_list(tenant)] == [tenant_id] * 2, 20, "it sees its own two")
    assert client_list(tenant, "ID", other("CLIENT", "ID")) == []
    assert len(client_list(admin, "ID", other("CLIENT", "ID"), worker("CLIENT", "ID"))) == 2
    assert admin("CLIENT", "KILL", "USER", tenant_id) == 2
    assert (read_to_the_end(worker), other("PING")) == (b"", "PONG")
    until(lambda: log_lines(guarded.server, operation="client kill"), 10, "the line of the audit log")


def test_the_slow_log_shows_values_only_to_an_admin_who_may_read_them(guarded: Guarded, sign_in: SignIn) -> None:
    def entries(name: str) -> list[list]:
        return [entry[3:] for entry in sign_in(name)("SLOWLOG", "GET", -1) if entry[3][0] == b"EVAL"]

    assert_error(sign_in("application")("EVAL", "while true do end", 0, "private"), "ERR")
    assert entries("metrics") == entries("admin") == [[[b"EVAL"], b"", b""]]
    assert entries("operator")[0][0][-1] == b"private"
    assert "private" not in guarded.server.log()


def test_a_monitor_ends_with_its_api_key(guarded: Guarded, sign_in: SignIn) -> None:
    probe, sender, monitor = sign_in("doomed"), sign_in("application"), sign_in("doomed")
    assert monitor("MONITOR") == "OK"
    keys_command("revoke", "--keys", guarded.file, guarded.keys["doomed"][:16])
    until(lambda: is_error(probe("PING"), "NOAUTH"), 10, "the key is revoked")
    sender("ECHO", "private")
    assert b"private" not in read_to_the_end(monitor)
