"""A backup is complete, or it fails and leaves nothing. test_data_dir.py and test_lost_log.py have more damage."""

import fcntl
import os
import random
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from support.client import Client
from support.server import Server, run_to_exit
from support.small_disk import small_disk
from support.wait import until

pytestmark = pytest.mark.slow

Start = Callable[..., Server]
Connect = Callable[[Server], Client]


def change_footer(table: Path) -> None:
    content = bytearray(table.read_bytes())
    content[-3] ^= 0xFF
    table.write_bytes(content)


def cut(file: Path, size: int) -> None:
    os.truncate(file, size)


TABLE_DAMAGES: dict[str, Callable[[Path], None]] = {
    "missing": Path.unlink,
    "last byte cut off": lambda table: cut(table, table.stat().st_size - 1),
    "footer changed": change_footer,
}


@pytest.fixture
def data(start_server: Start, make_client: Connect) -> Path:
    """Two runs have left their tables."""
    server = start_server()
    assert make_client(server).put("first", b"1").status == 201
    server.stop()
    assert make_client(server.restart()).put("second", b"2").status == 201
    server.stop()
    return Path(server.data)


@pytest.mark.parametrize("damage", TABLE_DAMAGES.values(), ids=TABLE_DAMAGES.keys())
def test_each_damaged_table_is_named(data: Path, tmp_path: Path, damage: Callable[[Path], None]) -> None:
    tables = sorted(data.glob("*.sst"))
    assert len(tables) >= 3
    for table in tables:
        whole = table.read_bytes()
        damage(table)
        for command in (("backup", "--to", tmp_path / "copy"), ("serve", "--port", "0")):
            code, printed = run_to_exit(*command, "--data", data)
            assert code == 1 and table.name in printed, printed
        assert list(tmp_path.iterdir()) == []
        table.write_bytes(whole)


def test_a_backup_with_any_file_cut_off_is_refused(data: Path, tmp_path: Path) -> None:
    backup, copy = tmp_path / "backup", tmp_path / "copy"
    assert run_to_exit("backup", "--data", data, "--to", backup)[0] == 0
    (manifest,) = backup.glob("MANIFEST-*")
    cuts = [(table, 0.5) for table in backup.glob("*.sst")] + [(manifest, part) for part in (0.1, 0.3, 0.5, 0.7)]
    for file, part in cuts:
        shutil.copytree(backup, copy)
        cut(copy / file.name, int(file.stat().st_size * part))
        code, printed = run_to_exit("serve", "--port", "0", "--data", copy, seconds=10)
        assert code == 1 and "damaged" in printed and file.name in printed, printed
        assert {path.name for path in copy.iterdir()} == {path.name for path in backup.iterdir()}
        shutil.rmtree(copy)


@pytest.mark.parametrize("kib", [64, 2200, 4096])
def test_a_full_target(start_server: Start, make_client: Connect, tmp_path: Path, kib: int) -> None:
    server = start_server()
    client = make_client(server)
    values = random.Random(1)
    for number in range(6):
        assert client.put(f"k{number}", values.randbytes(1_000_000)).status == 201
    with small_disk(tmp_path, kib) as disk:
        for buffer in ("1MiB", "32MiB"):  # The disk fills up during the copy, or at its end.
            arguments = ("backup", "--data", server.data, "--to", tmp_path / "copy")
            code, printed = run_to_exit(*arguments, env={"ARMAZEM_WRITE_BUFFER": buffer}, prefix=disk.enter)
            assert code == 1 and f"{tmp_path}/copy.partial" in printed, printed
            assert "No space left" in printed or "no room" in printed, printed
            assert list(disk.seen.iterdir()) == []


def test_a_second_backup_of_the_same_name_leaves_the_first_alone(data: Path, tmp_path: Path) -> None:
    begun = tmp_path / "copy.partial/data"
    begun.mkdir(parents=True)
    lock = os.open(begun.parent, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        code, printed = run_to_exit("backup", "--data", data, "--to", tmp_path / "copy")
    finally:
        os.close(lock)
    assert code == 1 and "another backup" in printed, printed
    assert begun.is_dir() and not (tmp_path / "copy").exists()


def test_a_store_with_the_name_of_an_unfinished_backup_stays(data: Path, tmp_path: Path) -> None:
    store = shutil.copytree(data, tmp_path / "copy.partial")
    code, printed = run_to_exit("backup", "--data", store, "--to", tmp_path / "copy")
    assert code == 1 and "holds the data directory" in printed, printed
    assert sorted(os.listdir(store)) == sorted(os.listdir(data))


def test_other_files_with_the_name_of_an_unfinished_backup_stay(data: Path, tmp_path: Path) -> None:
    other = shutil.copytree(data, tmp_path / "copy.partial")
    code, printed = run_to_exit("backup", "--data", data, "--to", tmp_path / "copy")
    assert code == 1 and "holds other files" in printed, printed
    assert sorted(os.listdir(other)) == sorted(os.listdir(data))


def test_a_link_to_an_empty_directory_gets_the_backup(data: Path, tmp_path: Path) -> None:
    (tmp_path / "real").mkdir()
    (tmp_path / "link").symlink_to("real")
    code, printed = run_to_exit("backup", "--data", data, "--to", tmp_path / "link")
    assert code == 0 and (tmp_path / "real/CURRENT").exists(), printed


def test_a_mount_point_is_refused_before_anything_is_copied(start_server: Start, tmp_path: Path) -> None:
    server = start_server()
    (volume := tmp_path / "volume").mkdir()
    with small_disk(volume, 4096) as disk:
        code, printed = run_to_exit("backup", "--data", server.data, "--to", volume, prefix=disk.enter)
    assert code == 1 and "is a mount point" in printed, printed


def test_a_clock_that_is_ahead_destroys_nothing_of_a_backup(
    start_server: Start, make_client: Connect, tmp_path: Path
) -> None:
    server = start_server()
    assert make_client(server).put("session", b"v", {"Armazem-TTL": "3600"}).status == 201
    assert run_to_exit("backup", "--data", server.data, "--to", tmp_path / "copy")[0] == 0
    ahead = start_server("--test-clock-offset", "2h", data=tmp_path / "copy")
    until(lambda: "ahead" in ahead.log(), 10, "the warning about the clock")
    ahead.stop()
    assert make_client(start_server(data=tmp_path / "copy")).get_raw("session").body == b"v"
