"""A backup is unpacked over the data directory, whose later logs survive that."""

import json
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support.archives import ask
from support.doctor import doctor
from support.server import Server, run_to_exit

Start = Callable[..., Server]


def files_of(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.iterdir()}


def note_in(folder: Path) -> Path:
    [note] = folder.glob("KNOWN-LOGS-*")
    return note


def back_up(server: Server, way: str, backup: Path) -> None:
    if way.startswith("stopped"):
        server.stop()
    if way.startswith("command"):
        assert run_to_exit("backup", "--data", server.data, "--to", backup)[0] == 0
    else:
        shutil.copytree(server.data, backup)
    if way.endswith("0.5.0"):
        note_in(backup).unlink()
    if way.startswith("stopped"):
        server.restart()


def follow_the_advice(server: Server) -> None:
    assert "two times" in doctor("--data", server.data).text("problem store database")
    before = files_of(server.data)
    code, printed = run_to_exit("serve", "--port", 0, "--data", server.data)
    reason = json.loads(printed.splitlines()[-1])["reason"]
    assert code != 0 and max(server.data.glob("*.log")).name in reason and files_of(server.data) == before
    subprocess.run(["sh", "-ec", reason.partition("run: ")[2]], check=True)


@pytest.mark.parametrize("way", ["running", "stopped", "command", "stopped, of 0.5.0", "command, of 0.5.0"])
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


@pytest.mark.parametrize("note_is", ["earlier", "later"])
def test_a_copy_has_the_note_of_another_start(start_server: Start, tmp_path: Path, note_is: str) -> None:
    server, backup = start_server("--redis-port", 0), tmp_path / "backup"
    earlier = shutil.copy(note_in(server.data), tmp_path)
    server.stop()
    ask(server.restart(), "SET", "balance", 100)
    back_up(server, "stopped", backup)
    note_in(backup).unlink()
    shutil.copy(earlier if note_is == "earlier" else note_in(server.data), backup)
    ask(server, "SET", "balance", 50)
    server.stop()
    ask(server.restart(), "SET", "jobs", "a")
    server.kill()
    shutil.copytree(backup, server.data, dirs_exist_ok=True)
    code, printed = run_to_exit("serve", "--port", 0, "--data", server.data)
    assert code != 0 and "two times" in printed


@pytest.mark.parametrize(("restarts", "has_old_note"), [(0, False), (2, False), (1, True)])
@pytest.mark.parametrize("way", ["running, of 0.5.0", "stopped, of 0.5.0"])
def test_a_backup_meets_another_history(
    start_server: Start, tmp_path: Path, way: str, restarts: int, has_old_note: bool
) -> None:
    """Monday's backup was restored before, so the directory has other writes with the numbers of Tuesday's."""
    server, monday, tuesday = start_server("--redis-port", 0), tmp_path / "monday", tmp_path / "tuesday"
    old_note = shutil.copy(note_in(server.data), tmp_path)
    back_up(server, "stopped, of 0.5.0", monday)
    ask(server, "SET", "tuesday", 1)
    back_up(server, way, tuesday)
    if has_old_note:
        shutil.copy(old_note, tuesday)  # 0.5.0 leaves it in place if an operator returns to that release.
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
    assert max(server.restart().data.glob("*.log")).name != max(copy.data.glob("*.log")).name


def test_an_older_release_has_made_both_the_backup_and_the_later_logs(start_server: Start, tmp_path: Path) -> None:
    server, backup = start_server("--redis-port", 0), tmp_path / "backup"
    ask(server, "MSET", "balance", 100, "jobs", "a")
    back_up(server, "stopped, of 0.5.0", backup)
    ask(server, "MSET", "balance", 50, "jobs", "ab")
    server.stop()
    ask(server.restart(), "APPEND", "jobs", "c")
    server.kill()
    note_in(server.data).unlink()
    shutil.copytree(backup, server.data, dirs_exist_ok=True)
    follow_the_advice(server)
    assert ask(server.restart(), "MGET", "balance", "jobs") == [b"100", b"a"]


def test_a_slow_copy_has_a_later_note(start_server: Start, tmp_path: Path) -> None:
    server, backup = start_server("--redis-port", 0, "--write-buffer", "4MiB"), tmp_path / "backup"
    ask(server, "SET", "balance", 100)
    back_up(server, "running", backup)
    for number in range(40):
        ask(server, "SET", number, bytes(500_000))
    shutil.copy(note_in(server.data), backup)
    server.stop()
    shutil.rmtree(server.data)
    shutil.copytree(backup, server.data)
    assert ask(server.restart(), "KEYS", "*") == [b"balance"]


def test_a_backup_without_a_note_has_a_log_that_the_note_knows(start_server: Start, tmp_path: Path) -> None:
    server, backup = start_server("--redis-port", 0), tmp_path / "backup"
    ask(server, "SET", "balance", 100)
    back_up(server, "running, of 0.5.0", backup)
    server.kill()
    server.restart().stop()
    shutil.copytree(backup, server.data, dirs_exist_ok=True)
    assert ask(server.restart(), "GET", "balance") == b"100"


def test_an_older_release_has_crashed_since(start_server: Start) -> None:
    """It leaves the note as it was."""
    server = start_server("--redis-port", 0)
    server.stop()
    note = note_in(server.data)
    text = note.read_bytes()
    ask(server.restart(), "SET", "key", "value")
    server.kill()
    note_in(server.data).unlink()
    note.write_bytes(text)
    assert ask(server.restart(), "GET", "key") == b"value"
