"""What people and scripts give to commands: empty variables, the platform's variables, proxies, JSON and times."""

import json
import os
import pty
import re
from pathlib import Path
from typing import Any

import pytest

from support.commands import finish, read_terminal, start, url_of
from support.server import run_to_exit

pytestmark = pytest.mark.slow

VERSION = "0193a1b2-c3d4-7001-8abc-0123456789ab"
MAY_BE_EMPTY = {
    "--api-key-file",
    "--ca-file",
    "get --output",
    "get --if-none-match",
    "put --value",
    "put --content-type",
    "watch --from",
    "export --prefix",
    "keys create --note",
    "keys create --allow",
}
KUBERNETES = {
    "ARMAZEM_SERVICE_HOST": "10.0.0.1",
    "ARMAZEM_SERVICE_PORT": "8000",
    "ARMAZEM_PORT": "tcp://10.0.0.1:8000",
    "ARMAZEM_API_SERVICE_HOST": "10.0.0.1",
    "ARMAZEM_API_SERVICE_PORT_HTTP": "8000",
    "ARMAZEM_API_PORT": "tcp://10.0.0.1:8000",
    "ARMAZEM_PORT_8000_TCP": "tcp://10.0.0.1:8000",
    "ARMAZEM_API_PORT_8000_TCP_ADDR": "10.0.0.1",
    "ARMAZEM_API_PORT_8000_TCP_PORT": "8000",
    "ARMAZEM_API_PORT_8000_TCP_PROTO": "tcp",
}


@pytest.mark.parametrize("command", [["delete"], ["put", "mine"], ["touch", "--ttl", "1h"]])
@pytest.mark.parametrize("empty", [["--if-match", ""], ["--if-match=", "--json"]])
def test_an_empty_version_takes_no_lock_away(ask: Any, key: str, command: list[str], empty: list[str]) -> None:
    version = ask("put", key, "theirs").out.decode().strip()
    done = ask(command[0], key, *command[1:], *empty)
    assert done.code == 2 and b"--if-match: must not be empty" in done.err, done
    assert ask("get", key, "--json").json()["version"] == version


@pytest.mark.parametrize(
    "arguments",
    [
        ["--allow", "read", "--prefix", ""],
        ["--allow", "read", "--prefix=", "--note=x"],
        ["--allow", "read", "--expires", ""],
        ["--scope", "read,write:"],
    ],
)
def test_an_empty_limit_makes_no_key(run: Any, tmp_path: Path, arguments: list[str]) -> None:
    done = run("keys", "create", "--keys", tmp_path / "keys", *arguments)
    assert done.code == 2 and "empty" in done.err and not (tmp_path / "keys").exists(), done


@pytest.mark.parametrize(
    "command",
    "get,put,delete,touch,add,list,watch,export,import,serve,worker,migrate,health,backup,settings,keys create,"
    "keys list,keys revoke,deadletters list,doctor".split(","),
)
def test_no_flag_takes_an_empty_value(run: Any, command: str) -> None:
    options = run(*command.split(), "--help").out.split("\nExamples:")[0]
    flags = re.findall(r"^  (--[a-z-]+) (?!Excludes)\S", options, re.M)
    assert flags
    for flag in flags:
        if not {flag, f"{command} {flag}"} & MAY_BE_EMPTY:
            # With --help, nothing runs if the value passes.
            done = run(*command.split(), flag, "", "--help")
            assert done.code == 2 and done.err.startswith(f"{flag}: "), (flag, done)


def test_no_variable_of_a_server_may_be_empty(run: Any) -> None:
    names = re.findall(r" (ARMAZEM_\w+) ", run("settings").out)
    assert "ARMAZEM_KEYS" in names
    for name in [*names, "ARMAZEM_CONFIG"]:
        done = finish(start("settings", "--memory", env={name: ""}))
        assert done.code == 2 and "must not be empty" in done.err, (name, done)


def test_empty_values_that_scripts_rely_on(ask: Any, key: str) -> None:
    assert ask("put", key, "").code == 0
    assert ask("get", key, "--if-none-match", "", "--api-key-file", "", "--ca-file", "", "--output", "").code == 0
    assert key.encode() in ask("list", "").out
    assert key.encode() in ask("export", "--prefix", "").out


def test_variables_of_the_platform(start_server: Any, ask: Any, key: str) -> None:
    foreign = {**KUBERNETES, "ARMAZEM_VERSION": "0.2.0"}
    done = ask("put", key, "v", env=foreign)
    assert (done.code, done.err) == (0, b""), done
    assert finish(start("settings", "--memory", env=foreign)).code == 0
    server = start_server("--store", "memory", env={**foreign, "ARMAZEM_URL": "http://127.0.0.1:1"})
    assert "ARMAZEM_URL is only for client commands" in server.log()
    other = ask("get", key, env={"ARMAZEM_IMAGE": "x"})
    assert other.out == b"v" and b"warning: unknown environment variable ARMAZEM_IMAGE" in other.err, other
    for name, meant in ("ARMAZEM_APIKEY", b"ARMAZEM_API_KEY?"), ("ARMAZEM_HOST", b"ARMAZEM_URL?"):
        misspelt = ask("get", key, env={name: "x"})
        assert misspelt.code == 2 and meant in misspelt.err, misspelt
    assert run_to_exit("settings", "--memory", env={"ARMAZEM_KEYS_FILE": "keys"})[0] == 2


def test_below_a_path(run: Any, fake_server: Any) -> None:
    proxy = fake_server(b"HTTP/1.1 200 OK\r\nArmazem-Source: store\r\nContent-Length: 1\r\n\r\nv")
    for path in "/kv", "/kv/":
        assert run("get", "a/b", "--url", url_of(proxy) + path).out == "v"
        assert proxy.requests[-1].startswith(b"GET /kv/store/a/b?raw ")
    done = run("put", "k", "v", "--url", url_of(proxy) + "/kv/store/")
    assert done.code == 2 and "must end before /store" in done.err, done


def test_behind_a_proxy_that_compresses(run: Any, fake_server: Any, ask: Any, key: str) -> None:
    proxy = fake_server(
        b'HTTP/1.1 200 OK\r\nArmazem-Source: store\r\nETag: W/"%s-gzip"\r\nContent-Length: 1\r\n\r\nv'
        % VERSION.encode()
    )
    assert run("get", "k", "--json", "--url", url_of(proxy)).json()["version"] == VERSION
    assert b"\r\nAccept-Encoding: identity\r\n" in proxy.requests[-1]
    stubborn = fake_server(
        b"HTTP/1.1 200 OK\r\nArmazem-Source: store\r\nContent-Encoding: gzip\r\nContent-Length: 1\r\n\r\nv"
    )
    done = run("get", "k", "--url", url_of(stubborn))
    assert done.code == 4 and "compressed" in done.err and not done.out, done
    weak = b'W/"%s"' % ask("put", key, "1").out.strip()
    assert ask("get", key, "--min-version", weak).out == b"1"
    assert ask("put", key, "2", "--if-match", weak).code == 0
    assert ask("delete", key, "--if-match", weak).code == 5


def test_json_is_stored_as_json(ask: Any, client: Any, key: str) -> None:
    assert ask("put", key, "false", "--as-json").code == 0
    assert client.get(key).json()["value"] is False
    assert ask("put", key, "-", "--as-json", given=b"\xef\xbb\xbf41\r\n").code == 0
    assert ask("add", key).out == b"42\n"
    refused = ask("put", key, "{'a': 1}", "--as-json")
    assert refused.code == 2 and b"not JSON" in refused.err and client.get(key).json()["value"] == 42, refused
    assert ask("put", key, "false", "--json").json()["key"] == key
    assert client.get(key).json()["value"] == "false", "scripts use --json for the output"


def test_a_dash_as_the_value(ask: Any, key: str) -> None:
    for value in "-", "--json", "":
        assert ask("put", key, "--value", value, given=b"the rest of a loop's input").code == 0
        assert ask("get", key).out == value.encode()


@pytest.mark.parametrize("typed, seconds", [("3600", b"3600"), ("1h30m", b"5400")])
def test_times_to_live(run: Any, fake_server: Any, typed: str, seconds: bytes) -> None:
    fake = fake_server(b"HTTP/1.1 201 Created\r\nArmazem-Source: store\r\nContent-Length: 0\r\n\r\n")
    assert run("put", "k", "v", "--ttl", typed, "--url", url_of(fake)).code == 0
    assert b"\r\nArmazem-TTL: %s\r\n" % seconds in fake.requests[-1]


@pytest.mark.parametrize(
    "command", [["get"], ["get", "--json"], ["list", "--long"], ["list", "--json", "--values"]], ids=" ".join
)
def test_a_terminal_gets_no_control_characters(server: Any, ask: Any, key: str, command: list[str]) -> None:
    name, value = f"{key}\x9b2J", "Olá\x1b]0;title\x07\x9b2J\rover\x7f\n\ttwo"
    ask("put", name, value)
    ours, theirs = pty.openpty()
    process = start(*command, name, "--url", url_of(server), stdout=theirs)
    os.close(theirs)
    shown = read_terminal(ours).decode().replace("\r\n", "\n")
    os.close(ours)
    assert finish(process).code == 0 and "2J" in shown and not re.search("[\x07\r\x1b\x7f\x9b]", shown), shown
    if "--json" in command:
        assert json.loads(shown)["value"] == value
    elif command == ["get"]:
        assert shown == "Olá\\x1b]0;title\\x07\\xc2\\x9b2J\\x0dover\\x7f\n\ttwo\n"
    assert ask("get", name).out == value.encode()


def test_keys_that_end_with_a_zero_byte(ask: Any, key: str) -> None:
    for name in "a\nb", "c":
        ask("put", f"{key}/{name}", "v")
    assert ask("list", f"{key}/", "--null").out == f"{key}/a\nb\0{key}/c\0".encode()
