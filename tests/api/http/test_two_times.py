"""A backup is unpacked over the data directory, whose later logs survive that."""

import json
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from compatibility.recorded import unpack
from support.archives import ask
from support.doctor import doctor
from support.server import Server, run_to_exit

Start = Callable[..., Server]


def files_of(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.iterdir()}


def back_up(server: Server, way: str, backup: Path) -> None:
    if way.startswith("stopped"):
        server.stop()
    if way.startswith("command"):
        assert run_to_exit("backup", "--data", server.data, "--to", backup)[0] == 0
    elif server.running():
        server.snapshot(backup)
    else:
        shutil.copytree(server.data, backup)
    if way.startswith("stopped"):
        server.restart()


def follow_the_advice(server: Server) -> None:
    assert "two times" in doctor("--data", server.data).text("problem store database")
    before = files_of(server.data)
    code, printed = run_to_exit("serve", "--port", 0, "--data", server.data)
    reason = json.loads(printed.splitlines()[-1])["reason"]
    assert code != 0 and max(server.data.glob("*.wal")).name in reason and files_of(server.data) == before
    subprocess.run(["sh", "-ec", reason.partition("run: ")[2]], check=True)


@pytest.mark.parametrize("way", ["running", "stopped", "command"])
@pytest.mark.parametrize("crashes", [True, False], ids=["killed", "stopped"])
def test_a_directory_is_of_one_time(start_server: Start, tmp_path: Path, way: str, crashes: bool) -> None:
    server, backup = start_server("--redis-port", 0), tmp_path / "backup"
    ask(server, "MSET", "balance", 100, "jobs", "a")
    back_up(server, way, backup)
    ask(server, "MSET", "balance", 50, "jobs", "ab")
    server.stop()
    ask(server.restart(), "APPEND", "jobs", "c")
    server.kill() if crashes else server.stop()
    shutil.copytree(backup, server.data, dirs_exist_ok=True)
    if not crashes and way.startswith("command"):
        (server.data / "SYNCED").unlink()  # The start would miss the later writes, and say so.

    if crashes:
        assert run_to_exit("backup", "--data", server.data, "--to", tmp_path / "other")[0] == 1
        follow_the_advice(server)
    assert ask(server.restart(), "MGET", "balance", "jobs") == [b"100", b"a"]


@pytest.mark.parametrize("restarts", [0, 2])
@pytest.mark.parametrize("way", ["running", "stopped"])
def test_a_backup_meets_another_history(start_server: Start, tmp_path: Path, way: str, restarts: int) -> None:
    """Monday's backup was restored before, so the directory has other writes with the numbers of Tuesday's."""
    server, monday, tuesday = start_server("--redis-port", 0), tmp_path / "monday", tmp_path / "tuesday"
    back_up(server, "stopped", monday)
    ask(server, "SET", "tuesday", 1)
    back_up(server, way, tuesday)
    server.stop()
    shutil.rmtree(server.data)
    shutil.copytree(monday, server.data)
    ask(server.restart(), "SET", "other", 1)
    for _ in range(restarts):
        server.kill()
        server.restart()
    ask(server, "SET", "last", 1)
    server.kill()
    shutil.copytree(tuesday, server.data, dirs_exist_ok=True)
    follow_the_advice(server)
    assert ask(server.restart(), "KEYS", "*") == [b"tuesday"]


def test_two_copies_share_no_name_after_a_clock_that_was_ahead(start_server: Start, tmp_path: Path) -> None:
    (server := start_server()).stop()
    (server.data / f"{2**42}.dbtmp").touch()  # A start in the year 2109 leaves the same numbers.
    server.restart().stop()
    copy = start_server(data=shutil.copytree(server.data, tmp_path / "copy"))
    assert max(server.restart().data.glob("*.sst")).name != max(copy.data.glob("*.sst")).name


def test_a_backup_of_an_older_format_meets_later_writes(start_server: Start, tmp_path: Path) -> None:
    backup = unpack("1ab7a35b/data-stopped.tar.gz", tmp_path / "backup")
    server = start_server("--redis-port", 0, data=shutil.copytree(backup, tmp_path / "data"))
    ask(server, "SET", "later", 1)
    server.kill()
    shutil.copytree(backup, server.data, dirs_exist_ok=True)
    follow_the_advice(server)
    assert ask(server.restart(), "EXISTS", "text", "later") == 1


def test_an_older_format_has_both_the_backup_and_the_later_log(tmp_path: Path) -> None:
    data = unpack("1ab7a35b/data-stopped.tar.gz", tmp_path / "data")
    other = max(unpack("1ab7a35b/flush/data-killed.tar.gz", tmp_path / "other").glob("*.log"))
    shutil.copy(other, data / f"{int(max(data.glob('*.log')).stem) + 1}.log")
    code, printed = run_to_exit("serve", "--port", 0, "--data", data)
    assert code != 0 and "two times" in printed, printed
