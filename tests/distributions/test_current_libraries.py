"""One server, built without the cluster's drivers by conda-forge's newest GCC, with its newest Boost and RocksDB."""

import contextlib
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support import current_libraries
from support.client import Client
from support.current_servers import why_unavailable
from support.doctor import doctor
from support.resp import RespConnection
from support.server import Server, binary, run_to_exit

Start = Callable[..., Server]


@pytest.fixture(scope="module")
def built() -> Path:
    if reason := why_unavailable():
        pytest.skip(f"not run: {reason}")
    return current_libraries.build(current_libraries.install())


@pytest.fixture
def program(built: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """The test's commands and servers use it."""
    monkeypatch.setenv("ARMAZEM_BIN", str(built / "bin/armazem"))
    return str(binary())


def test_it_needs_no_driver_and_uses_the_new_libraries(built: Path, program: str) -> None:
    loaded = subprocess.check_output(["ldd", program], text=True, timeout=60)
    for library in ("librocksdb", "libboost_json"):
        [line] = [line for line in loaded.splitlines() if library in line]
        assert str(current_libraries.FOLDER) in line
    searched = (built / "CMakeCache.txt").read_text()
    for driver in ("libpq", "libhiredis", "librabbitmq"):
        assert f"{driver}.so" not in loaded + searched


@pytest.mark.usefixtures("program")
def test_it_writes_restarts_reads_and_backs_up(start_server: Start, tmp_path: Path) -> None:
    server = start_server("--redis-port", 0)
    with contextlib.closing(Client(server.address)) as client, RespConnection(server.redis_address) as redis:
        assert client.put_json("by-http", "one").status == 201
        redis("EVAL", "return redis.call('SET', KEYS[1], 'two')", 1, "by-script")
    code, printed = run_to_exit("backup", "--data", server.data, "--to", tmp_path / "backup")
    assert code == 0, printed
    server.kill()
    assert doctor("--data", server.data).text("ok store database")
    for again in (server.restart(), start_server(data=tmp_path / "backup")):
        with contextlib.closing(Client(again.address)) as client:
            assert [client.get_raw(key).body for key in ("by-http", "by-script")] == [b"one", b"two"]


def test_it_opens_the_data_of_the_usual_build(start_server: Start, request: pytest.FixtureRequest) -> None:
    server = start_server()
    with contextlib.closing(Client(server.address)) as client:
        assert client.put("key", b"value").status == 201
    server.stop()
    request.getfixturevalue("program")
    with contextlib.closing(Client(server.restart().address)) as client:
        assert client.get_raw("key").body == b"value"


@pytest.mark.usefixtures("program")
@pytest.mark.parametrize(
    ("words", "variables", "named"),
    [
        ("serve --store postgres://127.0.0.1:1/armazem", {}, "--store"),
        ("serve --cache redis://127.0.0.1:1", {}, "--cache"),
        ("serve --queue amqp://127.0.0.1:1", {}, "--queue"),
        ("serve", {"ARMAZEM_QUEUE": "amqp://127.0.0.1:1"}, "--queue"),
        ("doctor --store postgres://127.0.0.1:1/armazem", {}, "--store"),
        ("worker", {}, "'worker'"),
        ("migrate", {}, "'migrate'"),
        ("deadletters list", {}, "'deadletters'"),
    ],
)
def test_it_refuses_what_needs_a_driver(words: str, variables: dict[str, str], named: str) -> None:
    code, printed = run_to_exit(*words.split(), env=variables)
    assert code == 2 and printed.startswith(f"armazem: {named} "), printed
    assert "built without the drivers" in printed and "-DARMAZEM_CLUSTER_DRIVERS=ON" in printed
