"""`armazem doctor` on one server, and on tiers that do not answer. tests/cluster/servers has the tests with real
tiers."""

import contextlib
import os
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.certificate import Certificate
from support.client import Client
from support.doctor import Report, doctor
from support.server import Server
from support.small_disk import small_disk

Start = Callable[..., Server]
MEMORY = ("--store", "memory")


def wrong_here(report: Report, folder: Path) -> set[str]:
    """The tests' own folder may be in memory or in a container."""
    kind = subprocess.check_output(["stat", "--file-system", "--format=%T", folder], text=True, timeout=60).strip()
    if kind in ("ext2/ext3", "xfs", "btrfs"):
        return report.wrong
    return {name for name in report.wrong if not name.endswith("file-system")}


def files_of(folder: Path) -> dict[str, tuple[int, bytes]]:
    return {file.name: (file.stat().st_mtime_ns, file.read_bytes()) for file in folder.iterdir()}


@pytest.fixture
def data(start_server: Start) -> Path:
    """Of a server that was killed, so a write is only in its log."""
    server = start_server()
    with contextlib.closing(Client(server.address)) as client:
        assert client.put("key", b"value").status == 201
    server.kill()
    return Path(server.data)


@pytest.fixture
def silent_port() -> Iterator[int]:
    """The kernel accepts connections, and nobody answers."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


def tiers_at(port: int) -> list[str]:
    login = f"user:s3cr%40t-word@127.0.0.1:{port}"
    return ["--store", f"postgres://{login}/db", "--cache", f"redis://{login}", "--queue", f"amqp://{login}"]


def test_a_healthy_directory_has_no_finding_and_stays_as_it_is(data: Path) -> None:
    before = files_of(data)
    report = doctor("--data", data)
    assert wrong_here(report, data) == set()
    for check in ("version", "directory", "database", "permissions", "clock", "space"):
        assert report.text(f"ok store {check}"), report.printed
    assert files_of(data) == before


def test_a_running_server_is_left_alone(start_server: Start, make_client: Callable[[Server], Client]) -> None:
    server = start_server()
    client = make_client(server)
    assert client.put("before", b"1").status == 201
    report = doctor("--data", server.data)
    assert wrong_here(report, server.data) == set()
    assert "a running server uses it" in report.text("note store database")
    assert client.put("after", b"2").status == 201
    server.kill()
    client = make_client(server.restart())
    assert [client.get_raw(key).body for key in ("before", "after")] == [b"1", b"2"]


def test_a_missing_directory_is_not_created(tmp_path: Path) -> None:
    report = doctor("--data", tmp_path / "new/data")
    assert wrong_here(report, tmp_path) == set()
    assert "no database yet" in report.text("note store directory")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("name", ["", "notes.txt", "notes.txt/data"])
def test_a_path_that_the_server_would_refuse(tmp_path: Path, name: str) -> None:
    (tmp_path / "notes.txt").touch()
    doctor("--data", tmp_path / name).assert_only("problem store directory", "notes.txt")


@pytest.mark.slow
@pytest.mark.parametrize("lost", ["*.wal", "*.sst"])
def test_a_lost_file(data: Path, lost: str) -> None:
    for file in data.glob(lost):
        file.unlink()
    before = files_of(data)
    report = doctor("--data", data)
    assert wrong_here(report, data) == {"problem store database"}
    assert "restore the whole directory" in report.text("problem store database").lower()
    assert files_of(data) == before


def test_a_directory_that_others_can_enter(data: Path) -> None:
    data.chmod(0o755)
    report = doctor("--data", data)
    assert wrong_here(report, data) == {"warning store permissions"}
    assert "chmod 700" in report.text("warning store permissions")


def test_a_clock_that_was_set_back(data: Path) -> None:
    assert wrong_here(doctor("--data", data, "--test-clock-offset=-1h"), data) == {"warning store clock"}


def test_a_small_disk_in_memory(tmp_path: Path) -> None:
    with small_disk(tmp_path, 4096) as disk:
        full = doctor("--data", tmp_path / "data", "--store-reserve", "128MiB", prefix=disk.enter)
        tight = doctor("--data", tmp_path / "data", "--store-reserve", "1MiB", prefix=disk.enter)
    assert full.wrong == {"problem store space", "problem store file-system"}
    assert tight.wrong == {"warning store space", "problem store file-system"}


def test_settings_come_from_flags_then_the_environment_then_the_file(tmp_path: Path) -> None:
    config = tmp_path / "armazem.toml"
    config.write_text(f'data = "{tmp_path}/of-file"\nport = 9000\n')
    variables = {"ARMAZEM_DATA": f"{tmp_path}/of-variable"}
    assert "of-file" in doctor("--config", config).printed
    assert "of-variable" in doctor("--config", config, env=variables).printed
    assert "of-flag" in doctor("--config", config, "--data", tmp_path / "of-flag", env=variables).printed


def test_it_has_every_flag_of_serve(run: Any) -> None:
    def flags(command: str) -> set[str]:
        return {line.split()[0] for line in run(command, "--help").out.splitlines() if line.startswith("  --")}

    assert flags("serve") == flags("doctor") - {"--timeout", "--worker", "--json", "--redundancy"}


@pytest.mark.parametrize("wrong", [("--port", "x"), ("--timeout", "0s"), ("--tls-key", "key.pem")])
def test_wrong_settings_have_exit_code_2(run: Any, wrong: tuple[str, str]) -> None:
    done = run("doctor", *MEMORY, *wrong)
    assert done.code == 2 and wrong[0] in done.err and done.out == "", done


def test_the_text_has_a_line_for_each_check_and_a_summary(run: Any) -> None:
    done = run("doctor", *MEMORY)
    assert done.code == 3
    assert done.out.splitlines() == [
        "ok       server  access        no API keys, and only this machine can connect",
        "warning  store   fsync         the memory store loses all data when the server stops. Use it only for tests",
        "0 problems, 1 warning",
    ]


def test_any_bytes_in_a_path_stay_in_one_line(tmp_path: Path) -> None:
    report = doctor("--data", os.fsencode(tmp_path) + b"/a\nb\xff\x1b")
    assert "/a b? " in report.text("note store directory")


def test_api_keys(tmp_path: Path, run: Any) -> None:
    keys = tmp_path / "keys.jsonl"
    assert "no API keys" in doctor(*MEMORY, "--listen", "0.0.0.0").text("problem server access")
    assert str(keys) in doctor(*MEMORY, "--keys", keys).text("problem server access")
    key = run("keys", "create", "--keys", keys, "--allow", "read").out.strip()
    assert doctor(*MEMORY, "--keys", keys, "--listen", "0.0.0.0").text("ok server access")
    assert run("keys", "revoke", "--keys", keys, key.split(".")[0]).code == 0
    assert doctor(*MEMORY, "--keys", keys).text("warning server access")


def test_a_worker_needs_no_keys_but_a_queue() -> None:
    report = doctor(*MEMORY, "--listen", "0.0.0.0", "--worker")
    assert report.wrong == {"problem server tiers", "warning store fsync"}


@pytest.mark.slow
@pytest.mark.parametrize(("offset", "status"), [("0s", "ok"), ("20d", "warning"), ("31d", "problem")])
def test_the_end_of_a_certificate(tmp_path: Path, offset: str, status: str) -> None:
    certificate = Certificate(tmp_path).make(days=30)
    assert doctor(*MEMORY, *certificate.options, "--test-clock-offset", offset).text(f"{status} server certificate")


def test_tiers_that_never_answer(silent_port: int) -> None:
    report = doctor(*tiers_at(silent_port), "--timeout", "1s")
    assert report.wrong == {f"problem {tier} connection" for tier in ("store", "cache", "queue")}
    assert all(f"127.0.0.1:{silent_port}" in report.text(name) for name in report.wrong)


def test_tiers_that_refuse_connections() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        report = doctor(*tiers_at(unused.getsockname()[1]))
    assert report.wrong == {f"problem {tier} connection" for tier in ("store", "cache", "queue")}


@pytest.mark.slow
def test_a_call_that_cannot_be_interrupted_ends_it_too(tmp_path: Path) -> None:
    never_written = tmp_path / "fifo"
    os.mkfifo(never_written)
    report = doctor(*MEMORY, "--tls-certificate", never_written, "--tls-key", never_written, "--timeout", "200ms")
    assert report.wrong == {"problem server time", "warning store fsync"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "password", ["first@second", "first/second", "first%second", "first@second?third", "first@localhost:{port}/third"]
)
def test_a_password_that_is_not_encoded_is_not_shown(silent_port: int, password: str) -> None:
    address = f"127.0.0.1:{silent_port}"
    password = password.format(port=silent_port)
    variables = {
        "ARMAZEM_STORE": f"postgres://user:{password}@{address}/db",
        "ARMAZEM_CACHE": f"redis://user:{password}@{address}",
        "ARMAZEM_QUEUE": f"amqp://user:{password}@{address}",
    }
    report = doctor("--timeout", "1s", env=variables)
    assert "problem store url" in report.wrong and len(report.wrong) == 3
    assert not any(part in report.printed for part in ("first", "second", "localhost", "third")), report.printed


def test_an_at_sign_in_an_option_hides_nothing_if_there_is_no_password(tmp_path: Path) -> None:
    report = doctor("--store", f"postgres:///db?host={tmp_path}&user=app@example")
    report.assert_only("problem store connection", str(tmp_path))
