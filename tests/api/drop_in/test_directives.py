"""`armazem redis-server` takes the flags and the configuration of Redis, and is never more open than they ask."""

import json
import re
import socket
import stat
from pathlib import Path

import pytest

from support.redis_volume import Volume
from support.resp import RespConnection
from support.server import run_to_exit

SECRET = "s3cret"


def assert_password(redis: RespConnection, password: str = SECRET) -> None:
    assert redis("GET", "a").text.startswith("NOAUTH")
    assert redis("AUTH", password) == "OK"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_as_editors_save_it(volume: Volume, encoding: str) -> None:
    text = 'RequirePass\t"a \\x62#"\r\n\r\n  # it\'s a comment\r\nDAEMONIZE Yes\r\nmaxmemory 1GB\r\ninclude more*.conf'
    (volume.path / "redis.conf").write_bytes(text.encode(encoding))
    (volume.path / "more.conf").write_text("maxclients 7\nreplicaof NO ONE\naclfile ''\nnotify-keyspace-events Ex\n")
    with volume.ours("redis.conf", "--daemonize no", "--save", "60", "1", "--maxclients", "77") as redis:
        assert_password(redis, "a b#")
        assert redis("CONFIG", "GET", "maxclients", "notify-*", "dir")[1::2] == [bytes(volume.path), b"77", b"xE"]
    assert "nothing is evicted" in volume.log() and "daemonize maxmemory replicaof" in volume.log()


@pytest.mark.parametrize(
    ("arguments", "variables"),
    [
        (["--save", "--requirepass", SECRET], {}),
        ([f"--requirepass {SECRET}"], {}),
        (["--requirepass", "other"], {"ARMAZEM_REDIS_PASSWORD": SECRET}),
        ([], {"REDIS_ARGS": f"--requirepass {SECRET}"}),
    ],
)
def test_the_password_holds_and_is_not_shown(volume: Volume, arguments: list[str], variables: dict[str, str]) -> None:
    with volume.ours(*arguments, ARMAZEM_PORT="0", **variables) as redis:
        assert redis("SAVE").text.startswith("NOAUTH")
        assert_password(redis)
        assert SECRET not in volume.log() + Path(f"/proc/{volume.process.pid}/cmdline").read_text()
        store = {"ARMAZEM_DATA": str(volume.path / "armazem")}
        assert run_to_exit("put", "a", "b", env=store)[0] != 0
        assert run_to_exit("put", "a", "b", env=store | {"ARMAZEM_REDIS_PASSWORD": SECRET})[0] == 0
        assert redis("GET", "a") == b"b"


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        (f"--requirepass={SECRET}", "unknown"),
        (f"--requirepas {SECRET}", "argument 1: requirepas"),
        ("--requirepass --appendonly yes", "exactly one value"),
        (f"--save 60 1 requirepass {SECRET}", "only numbers"),
        (f"--user default on >{SECRET} --loadmodule x", "(?s)no modules.*no ACL users"),
        pytest.param(f"--requirepass {SECRET * 1000}", "requirepass: ", id="long-password"),
        ("--appendonly maybe", "yes no"),
        ("--databases 257", "1 to 256"),
        ("--cluster-enabled yes", "no replication"),
        ("--dir missing", "no folder"),
        ("missing.conf", "cannot read"),
        (".", "cannot read"),
    ],
)
def test_what_stops_the_start(volume: Volume, line: str, advice: str) -> None:
    said = volume.refusal(*line.split())
    assert re.search(advice, said) and SECRET not in said, said
    assert not list(volume.path.iterdir())


@pytest.mark.parametrize("name", ["redis-password", "user", "loadmodule"])
def test_an_empty_variable_does_not_hide_a_directive(volume: Volume, name: str) -> None:
    assert f"{name}: " in volume.refusal(f"--{name}", "")


@pytest.mark.parametrize("value", ["300s", "-1", ""])
def test_a_malformed_timeout_stops_the_start(volume: Volume, value: str) -> None:
    assert "timeout: " in volume.refusal("--timeout", value)


def test_a_password_that_would_be_ignored(volume: Volume) -> None:
    assert "ARMAZEM_WITHOUT_KEYS" in volume.refusal("--requirepass", "", REDIS_PASSWORD=SECRET)
    with volume.ours(REDIS_PASSWORD=SECRET, ARMAZEM_WITHOUT_KEYS="true") as redis:
        assert redis("FLUSHALL") == "OK"


def test_protected_mode_keeps_to_loopback(volume: Volume) -> None:
    with volume.ours("--bind", "*", "127.0.0.2"), RespConnection(("127.0.0.2", volume.address[1])) as second:
        assert second("PING") == "PONG"
    assert {json.loads(line).get("address") for line in volume.log().splitlines()} == {None, "127.0.0.1", "127.0.0.2"}


def test_a_socket_is_the_only_door(volume: Volume) -> None:
    with volume.starting("--port", "0", "--unixsocket", "s", "--unixsocketperm", "770"):
        volume.wait_until_ready()
        assert stat.S_IMODE((volume.path / "s").stat().st_mode) == 0o770
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(str(volume.path / "s"))
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"
    assert '"port"' not in volume.log()


@pytest.mark.slow
def test_every_setting_of_valkey_is_known(volume: Volume) -> None:
    with volume.theirs(server="valkey-9.1") as redis:
        names = redis("CONFIG", "GET", "*")[::2]
    (volume.path / "all.conf").write_bytes(b"".join(name + b" 1\n" for name in names))
    assert len(names) > 200 and "it is unknown" not in volume.refusal("all.conf")
