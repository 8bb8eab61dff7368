"""What people bring from Redis: a password, a Unix socket, and the flags of redis-server."""

import contextlib
import http.client
import subprocess
from pathlib import Path

import pytest

from support import api_keys
from support.commands import finish, start, url_of
from support.resp import RespConnection
from support.saved_text import WAYS_TO_SAVE
from support.server import Server, run_to_exit

PASSWORD = "côdea de pão#1"
VARIABLE = {"ARMAZEM_REDIS_PASSWORD": PASSWORD}


def get(server: Server, path: str, password: str = "") -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPConnection(*server.address, timeout=60)) as connection:
        connection.request("GET", path, headers={"Authorization": f"Bearer {password}".encode()} if password else {})
        answer = connection.getresponse()
        return answer.status, answer.read()


@pytest.mark.parametrize("way", ["plain", "no last line end", "crlf", "bom and crlf", "utf-16le"])
def test_a_password_file_as_editors_save_it(start_server, tmp_path: Path, way: str) -> None:
    (tmp_path / "password").write_bytes(WAYS_TO_SAVE[way](f"{PASSWORD}\n"))
    server = start_server("--redis-port", "0", "--redis-password-file", tmp_path / "password")
    with RespConnection(server.redis_address) as redis:
        assert redis("GET", "a").text.startswith("NOAUTH")
        assert redis("AUTH", PASSWORD[:-1]).text.startswith("WRONGPASS")
        assert [redis("AUTH", PASSWORD), redis("EVAL", "return redis.call('INCR', 'a')", 0)] == ["OK", 1]


def test_the_password_protects_http_and_is_never_shown(start_server) -> None:
    server = start_server("--redis-port", "0", "--log-level", "trace", env=VARIABLE)
    assert finish(start("put", "a", "1", "--url", url_of(server), env=VARIABLE)).code == 0
    assert [get(server, "/store/a", given)[0] for given in ("", "x", f"{'0' * 16}.{'0' * 64}")] == [401] * 3
    assert get(server, "/store/a?raw", PASSWORD) == (200, b"1")
    with RespConnection(server.redis_address) as redis:
        assert redis("AUTH", "default", PASSWORD) == "OK"
        shown = repr([redis("CONFIG", "GET", "*"), redis("CLIENT", "LIST"), redis("INFO")])
    server.stop()
    assert "dea de" not in shown + server.log() + run_to_exit("doctor", "--data", server.data, env=VARIABLE)[1]


@pytest.mark.parametrize("path", ["", "/store/a", "/health/ready?verbose"], ids=["AUTH", "store", "health"])
def test_guesses_run_out_but_api_keys_and_open_connections_work(start_server, tmp_path: Path, path: str) -> None:
    key = api_keys.create(tmp_path / "keys", "--allow", "read")
    server = start_server("--redis-port", "0", "--keys", tmp_path / "keys", "--bad-keys-per-minute", "1", env=VARIABLE)
    with RespConnection(server.redis_address) as early, RespConnection(server.redis_address) as late:
        assert early("AUTH", PASSWORD) == "OK"
        get(server, path, "guess") if path else late("AUTH", "guess")
        assert late("AUTH", PASSWORD).text.startswith("TRYAGAIN too many wrong passwords")
        assert get(server, "/store/a", PASSWORD)[0] == 429
        assert [early("SET", "a", 1), late("AUTH", key), late("GET", "a")] == ["OK", "OK", b"1"]
        assert late("SET", "a", 2).text.startswith("NOPERM")


@pytest.mark.parametrize(
    ("content", "cause"),
    [(None, "No such file"), ("", "empty"), ("\ufeff\r\n", "empty"), ("s3cret\nb", "one line"), ("x" * 1025, "1024")],
    ids=["missing", "empty", "only marks", "two lines", "long"],
)
def test_a_bad_file_stops_the_start(tmp_path: Path, content: str | None, cause: str) -> None:
    file = tmp_path / "password"
    if content is not None:
        file.write_text(content, "utf-8")
    code, said = run_to_exit("serve", "--port", 0, "--store", "memory", "--redis-password-file", file)
    assert code != 0 and cause in said and "s3cret" not in said, said


@pytest.mark.parametrize(
    ("password", "options", "cause"),
    [("", [], "is empty"), ("a", ["--without-keys"], "contradict"), ("a", ["--redis-password-file", "b"], "both set")],
)
def test_a_bad_variable_stops_the_start(password: str, options: list[str], cause: str) -> None:
    variable = {"ARMAZEM_REDIS_PASSWORD": password}
    code, said = run_to_exit("serve", "--port", 0, "--store", "memory", *options, env=variable)
    assert code != 0 and cause in said, said


@pytest.mark.parametrize("port", ["none", "0"])
def test_a_unix_socket_also_after_a_crash(start_server, tmp_path_factory, port: str) -> None:
    path = tmp_path_factory.mktemp("socket") / "redis.sock"
    server = start_server("--redis-socket", path, "--redis-port", port)

    def cli(*words: str) -> str:
        return subprocess.check_output(["redis-cli", "-s", path, *words], text=True, timeout=60)

    assert cli("RPUSH", "jobs", "one") == "1\n"
    server.kill()
    server.restart()
    assert [cli("BRPOP", "jobs", "5"), cli("PUBLISH", "a", "b")] == ["jobs\none\n", "0\n"]
    assert "addr=127.0.0.1" in cli("CLIENT", "LIST")
    assert ('"Redis protocol"' in server.log()) == (port == "0")


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("serve --requirepass s3cret", "--redis-password-file"),
        ("serve --redis-password=s3cret", "ARMAZEM_REDIS_PASSWORD"),
        ("--appendonly yes", "on disk"),
        ("serve --maxclients 5 --bind ::1", "--listen"),
        ("--requirepass s3cret --unixsocket a", "--redis-socket"),
        ("valkey-server valkey.conf", "--redis-port"),
    ],
)
def test_flags_of_redis_name_our_equivalent(line: str, advice: str) -> None:
    code, said = run_to_exit(*line.split())
    assert code == 2 and advice in said and "s3cret" not in said, said


def test_so_does_a_line_of_the_settings(tmp_path: Path) -> None:
    (tmp_path / "settings").write_text('requirepass = "s3cret"')
    code, said = run_to_exit("settings", "--config", tmp_path / "settings")
    assert code == 2 and "--redis-password-file" in said and "s3cret" not in said, said


def test_a_redis_client_on_the_http_port(start_server) -> None:
    with RespConnection(start_server().address) as redis:
        assert "--redis-port" in redis("PING").text
