"""Whatever happens to the volume between two starts, the server is never silently empty or stale."""

import contextlib
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.redis_volume import Volume, send
from support.resp import RespConnection, encode
from support.server import run_to_exit
from support.wait import until

AOF = ("--appendonly", "yes")
both_kinds = pytest.mark.parametrize("kind", [(), AOF], ids=["dump", "aof"])


class UnsavedVolume(Volume):
    """Our server leaves writes that Redis's files lack. With a log, only a crash does that."""

    @contextlib.contextmanager
    def ours(self, *arguments: str, **variables: str) -> Iterator[RespConnection]:
        if AOF[0] not in arguments:
            with super().ours(*arguments, "--save", "", **variables) as redis:
                yield redis
            return
        with self.starting(*arguments, **variables):
            self.wait_until_ready()
            with RespConnection(self.address) as redis:
                yield redis


@pytest.fixture
def volume(tmp_path: Path, owns_process: None) -> Volume:
    return UnsavedVolume(tmp_path)


def visit(volume: Volume, expected: str, commands: str = "PING", *arguments: str, **variables: str) -> None:
    with volume.ours(*arguments, **variables) as redis:
        assert redis("GET", "a") == expected.encode()
        send(redis, commands)


@both_kinds
def test_there_and_back_and_there_again(volume: Volume, kind: tuple[str, ...]) -> None:
    volume.fill("SET a 1", *kind)
    originals = volume.files_of_redis()
    visit(volume, "1", "APPEND a 2", *kind)
    assert volume.files_of_redis() == originals
    visit(volume, "12", "SAVE; APPEND a 3; SAVE", *kind)
    [kept] = volume.path.glob("before-armazem*")
    assert {path: (kept / path.relative_to(volume.path)).read_bytes() for path in originals} == originals
    volume.fill("APPEND a 4", *kind)
    visit(volume, "1234", "PING", *kind)
    assert (volume.path / "armazem.previous/CURRENT").exists()


@both_kinds
@pytest.mark.parametrize("side", ["redis", "armazem"])
def test_a_choice_decides_only_its_conflict(volume: Volume, kind: tuple[str, ...], side: str) -> None:
    volume.fill("SET a 1", *kind)
    visit(volume, "1", "SET a armazem", *kind)
    volume.fill("SET a redis", *kind)
    choice = volume.choice(side, *kind)
    visit(volume, side, "PING", *kind, ARMAZEM_KEEP=choice)
    visit(volume, side, "FLUSHALL" if side == "redis" else "PING", *kind, ARMAZEM_KEEP=choice)
    volume.fill("SET a again", *kind)
    assert volume.choice(side, *kind, ARMAZEM_KEEP=choice) != choice


def test_an_expiry_is_no_write(volume: Volume) -> None:
    with volume.ours() as redis:
        send(redis, "SET brief 1 PX 300; SAVE")
        until(lambda: b"expired_keys:1" in redis("INFO", "stats"), 30, "the expiry")
    volume.fill("SET a 1")
    visit(volume, "1")


@pytest.mark.parametrize(
    ("kind", "restore"),
    [((), "cp ../dump.rdb ."), ((), "cp -p ../dump.rdb .; chown -R $(id -u) ."), (AOF, "cp ../dump.rdb .")],
)
def test_the_newest_backup_is_put_back(volume: Volume, kind: tuple[str, ...], restore: str) -> None:
    with volume.ours(*kind) as redis:
        send(redis, "SET a saved; SAVE; FLUSHALL")
        shutil.copy2(volume.dump, volume.path.parent)
    for _ in range(2):
        subprocess.run(["sh", "-ec", restore], cwd=volume.path, check=True)
        visit(volume, "saved", "FLUSHALL", *kind, ARMAZEM_KEEP=volume.choice("redis", *kind))


@pytest.mark.parametrize(
    "copy",
    [
        "cp -a volume new",
        "mkdir new; tar -cC volume . | tar -xC new",
        "python3 -m tarfile -c t.tar volume; python3 -m tarfile -e t.tar t; mv t/volume new",
    ],
)
@pytest.mark.parametrize("restores", [False, True])
def test_a_restore_on_a_copy_of_the_volume(volume: Volume, copy: str, restores: bool) -> None:
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; SET a later")
    subprocess.run(["sh", "-ec", f"{copy}; rm -r volume; mv new volume"], cwd=volume.path.parent, check=True)
    if restores:
        volume.dump.touch()
        visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))
    else:
        visit(volume, "later")


@pytest.mark.parametrize("step_ms", [10, 1000, 2000], ids=["exfat", "tar", "zip"])
@pytest.mark.parametrize("restores", [False, True])
def test_a_copy_with_rounded_times(volume: Volume, step_ms: int, restores: bool) -> None:
    def set_rounded(path: Path, time_ns: int) -> None:
        os.utime(path, ns=(time_ns, time_ns - time_ns % (step_ms * 10**6)))

    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; SET a later")
        saved_ns = volume.dump.stat().st_mtime_ns
    for path in volume.path.rglob("*"):
        set_rounded(path, path.stat().st_mtime_ns)
    if restores:
        set_rounded(volume.dump, saved_ns)
        visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))
    else:
        visit(volume, "later")


def test_a_backup_is_put_back_before_the_stop(volume: Volume, tmp_path: Path) -> None:
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; FLUSHALL")
        shutil.copy(shutil.copy(volume.dump, tmp_path), tmp_path / "copy")
        (tmp_path / "copy").rename(volume.dump)
    visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))


def test_a_restore_that_leaves_no_trace_gets_advice(volume: Volume, tmp_path: Path) -> None:
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; SET a later")
        shutil.copy2(shutil.copy2(volume.dump, tmp_path), volume.dump)
    visit(volume, "later")
    assert "run 'touch'" in volume.log()
    volume.dump.touch()
    visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))


def test_a_backup_by_a_hard_link_is_no_restore(volume: Volume, tmp_path: Path) -> None:
    with volume.starting():
        volume.wait_until_ready()
        with RespConnection(volume.address) as redis:
            send(redis, "SAVE; SET a 1")
    for _ in "after a crash", "after a stop":
        (tmp_path / "link").hardlink_to(volume.dump)
        (tmp_path / "link").unlink()
        visit(volume, "1")


def test_what_does_not_change_the_data(volume: Volume, tmp_path: Path) -> None:
    volume.fill("SET a 1")
    visit(volume, "1", "SET a 2")
    volume.dump.chmod(0o604)
    visit(volume, "2")
    shutil.copytree(volume.path.rename(tmp_path / "old"), volume.path, copy_function=shutil.copy)
    visit(volume, "2", "PING", *AOF)
    volume.dump.unlink()
    visit(volume, "2")


def test_settings_that_miss_the_data(volume: Volume) -> None:
    volume.fill("SET a 1")
    assert "--appendonly no" in volume.refusal(*AOF)
    assert "dump.rdb" in volume.refusal("--dbfilename", "other")
    volume.fill("SET a 2", *AOF)
    volume.dump.unlink()
    assert "--appendonly yes" in volume.refusal()


def test_appendonly_was_forgotten(volume: Volume) -> None:
    volume.fill("SET a old")
    volume.fill("SET a new", *AOF, "--dbfilename", "other")
    visit(volume, "old")
    assert "newer than the dump" in volume.log()
    visit(volume, "new", "PING", *AOF)


@pytest.mark.slow
@pytest.mark.parametrize("before", ["SET a 2", "SET a 2; SAVE"])
@pytest.mark.parametrize("meanwhile", ["PING", "SET b 1", "SET b 1; SAVE"])
def test_one_start_without_appendonly_raises_no_question(volume: Volume, before: str, meanwhile: str) -> None:
    volume.fill("SET a 1", *AOF)
    visit(volume, "1", before, *AOF)
    shutil.copytree(volume.path.rename(volume.path.with_name("old")), volume.path)
    visit(volume, "2", meanwhile)
    visit(volume, "2", "PING", *AOF)
    assert not list(volume.path.glob("armazem.*/CURRENT"))


@pytest.mark.parametrize("is_written", [False, True])
def test_a_log_that_was_never_loaded_needs_a_choice(volume: Volume, is_written: bool) -> None:
    volume.fill("SET a monday")
    volume.fill("SET a friday", *AOF, "--dbfilename", "other")
    volume.dump.touch()
    visit(volume, "monday", "SET b 1" if is_written else "PING")
    visit(volume, "friday", "PING", *AOF, ARMAZEM_KEEP=volume.choice("redis", *AOF))


def test_a_dump_that_was_restored_without_appendonly_stays(volume: Volume) -> None:
    volume.fill("SET a good", *AOF)
    visit(volume, "good", "SAVE", *AOF)
    backup = volume.dump.read_bytes()
    visit(volume, "good", "SET a bad; SAVE", *AOF)
    volume.dump.unlink()
    volume.dump.write_bytes(backup)
    visit(volume, "good")
    visit(volume, "good", "CONFIG SET appendonly no; CONFIG SET appendonly yes", *AOF)


def test_a_dump_with_its_old_date_is_restored_as_on_redis(volume: Volume, tmp_path: Path) -> None:
    volume.fill("SET a good", *AOF)
    backup = shutil.copy2(volume.dump, tmp_path)
    volume.fill("SET a bad", *AOF)
    shutil.copy2(backup, volume.dump)
    with volume.ours() as redis:
        assert "move any old log away" in redis("CONFIG", "SET", "appendonly", "yes").text
    (volume.path / "appendonlydir").rename(tmp_path / "old")
    visit(volume, "good", "SAVE", *AOF)
    with volume.theirs(*AOF) as redis:
        assert redis("GET", "a") == b"good"


def test_a_restored_dump_is_not_undone_by_a_log_that_the_store_knows_in_part(volume: Volume) -> None:
    volume.fill("SET a good; SAVE", *AOF)
    backup = volume.dump.read_bytes()
    visit(volume, "good", "PING", *AOF)
    volume.fill("SET a bad", *AOF)
    volume.dump.unlink()
    volume.dump.write_bytes(backup)
    volume.dump.touch()
    visit(volume, "good")
    visit(volume, "good", "PING", *AOF, ARMAZEM_KEEP=volume.choice("armazem", *AOF))


def test_a_restored_store_that_was_saved_is_kept(volume: Volume) -> None:
    dumps = []
    for day in "monday", "tuesday":
        volume.fill(f"SET a {day}")
        dumps.append(volume.dump.read_bytes())
    visit(volume, "tuesday", "SET a today")
    store, backup = volume.path / "armazem", volume.path.with_name("backup")
    assert run_to_exit("backup", "--data", store, "--to", backup)[0] == 0
    shutil.rmtree(store)
    backup.rename(store)
    visit(volume, "today", "SAVE", ARMAZEM_KEEP=volume.choice("armazem"))
    for day, dump in zip(["monday", "tuesday"], dumps, strict=True):
        volume.dump.write_bytes(dump)
        visit(volume, day)
    shutil.rmtree(store)
    (volume.path / "armazem.previous").rename(store)
    visit(volume, "today", ARMAZEM_KEEP=volume.choice("armazem"))


def test_a_visit_of_redis_is_loaded_after_a_change_of_appendonly(volume: Volume) -> None:
    with volume.ours() as redis:
        send(redis, "SET a 1; SAVE")
    visit(volume, "1", "PING", *AOF)
    volume.fill("SET a 2", *AOF)
    visit(volume, "2", "SET a 3; SAVE", *AOF)
    visit(volume, "3", "SAVE")
    volume.fill("APPEND a 4", *AOF)
    visit(volume, "34", "PING", *AOF)


def test_a_log_that_has_missed_a_save_needs_a_choice(volume: Volume) -> None:
    volume.fill("SET a 1", *AOF)
    visit(volume, "1", "PING", *AOF)
    visit(volume, "1", "SET a 2; SAVE")
    visit(volume, "2", "PING", *AOF)
    volume.fill("SET b 1", *AOF)
    visit(volume, "2", "PING", *AOF, ARMAZEM_KEEP=volume.choice("armazem", *AOF))


def test_the_store_is_elsewhere(volume: Volume, tmp_path: Path) -> None:
    elsewhere = str(tmp_path / "store")
    volume.fill("SET a 1")
    visit(volume, "1", "SET a 2")
    assert "was served from" in volume.refusal(ARMAZEM_DATA=elsewhere)
    shutil.copytree(volume.path / "armazem", elsewhere)
    assert "was served from" in volume.refusal(ARMAZEM_DATA=elsewhere)
    old = (volume.path / "armazem").rename(tmp_path / "old")
    visit(volume, "2", ARMAZEM_DATA=elsewhere)
    assert elsewhere in volume.refusal()
    old.rename(volume.path / "armazem")
    assert elsewhere in volume.refusal()


def test_a_crash_between_the_renames(volume: Volume) -> None:
    volume.fill("SET a 1")
    visit(volume, "1", "SET a 2")
    (volume.path / "armazem").rename(volume.path / "armazem.loaded")
    visit(volume, "2")


def test_a_second_server(volume: Volume, tmp_path_factory: pytest.TempPathFactory) -> None:
    with volume.ours():
        assert "another server" in Volume(tmp_path_factory.mktemp("second")).refusal("--dir", str(volume.path))


@pytest.mark.slow
def test_an_old_dump_does_not_replace_the_archive(volume: Volume, tmp_path_factory: pytest.TempPathFactory) -> None:
    variables = {"ARMAZEM_ARCHIVE": str(tmp_path_factory.mktemp("archive"))}
    volume.fill("SET a 1; SET loaded 1")
    visit(volume, "1", "SET a 2", **variables)
    shutil.rmtree(volume.path / "armazem")
    assert "ARMAZEM_RESTORE_IF_EMPTY" in volume.refusal(**variables)
    variables["ARMAZEM_RESTORE_IF_EMPTY"] = "true"
    visit(volume, "2", "RENAME loaded b", ARMAZEM_KEEP=volume.choice("armazem", **variables), **variables)


@pytest.mark.slow
@pytest.mark.parametrize("commands", ["SET a today; SAVE", "SET a today"])
@pytest.mark.parametrize("side", ["redis", "armazem"])
def test_a_dump_is_put_back_while_the_archive_is_on(volume: Volume, tmp_path: Path, commands: str, side: str) -> None:
    (old := tmp_path / "old").mkdir()
    (new := tmp_path / "new").mkdir()
    volume.fill("SET a monday")
    monday = volume.dump.read_bytes()
    visit(volume, "monday", commands, ARMAZEM_ARCHIVE=str(old))
    volume.dump.write_bytes(monday)
    said = volume.refusal(ARMAZEM_ARCHIVE=str(old))
    assert not list(volume.path.glob("armazem.*/CURRENT")) and "ARMAZEM_ARCHIVE to a new, empty archive" in said
    choice = volume.choice(side, ARMAZEM_ARCHIVE=str(old))
    if side == "armazem":
        visit(volume, "today", ARMAZEM_KEEP=choice, ARMAZEM_ARCHIVE=str(old))
        return
    assert volume.choice(side, ARMAZEM_KEEP=choice, ARMAZEM_ARCHIVE=str(old)) == choice
    assert not list(volume.path.glob("armazem.*/CURRENT"))
    for _ in range(2):
        visit(volume, "monday", ARMAZEM_KEEP=choice, ARMAZEM_ARCHIVE=str(new))


def test_a_volume_is_restored_after_a_crash(volume: Volume, tmp_path: Path) -> None:
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; SET a copied")
        backup = volume.snapshot(tmp_path / "backup")
    with volume.ours() as redis:
        send(redis, "SET a later")
        crashed = volume.snapshot(tmp_path / "crashed")
    shutil.rmtree(volume.path)
    shutil.copytree(backup, crashed.rename(volume.path), dirs_exist_ok=True)
    choice = volume.choice("redis")
    assert "two times" in volume.log() and str(volume.dump) in volume.log()
    visit(volume, "saved", ARMAZEM_KEEP=choice)


def test_a_store_without_its_tables_leads_to_the_dump(volume: Volume) -> None:
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; SET a later")
    max(volume.path.glob("armazem/*.sst")).unlink()
    visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))


@pytest.mark.parametrize(("kind", "log"), [(AOF, "cache.aof"), (AOF, "appendonly.aof.2"), ((), "appendonly.aof")])
def test_a_neighbour_keeps_its_files(volume: Volume, kind: tuple[str, ...], log: str) -> None:
    neighbour = (*AOF, "--appendfilename", log, "--dbfilename", "cache.rdb")
    volume.fill("SET a ours", *kind)
    for _ in range(2):
        volume.fill("APPEND a +", *neighbour)
        visit(volume, "ours", "SAVE", *kind)
    assert "was made for --dbfilename dump.rdb" in volume.refusal(*neighbour)
    for arguments, value in (kind, b"ours"), (neighbour, b"++"):
        with volume.theirs(*arguments) as redis:
            assert redis("GET", "a") == value


def test_two_logs_need_a_choice(volume: Volume) -> None:
    volume.fill("SET a spring", *AOF)
    (volume.path / "appendonly.aof").write_bytes(encode("SET", "a", "autumn"))
    [choice] = re.findall(r"volume/appendonly.aof of 2\S+ set ARMAZEM_KEEP=([\w-]+)", volume.refusal(*AOF))
    visit(volume, "autumn", "PING", *AOF, ARMAZEM_KEEP=choice)
    visit(volume, "autumn", "PING", *AOF)


@pytest.mark.slow
@pytest.mark.parametrize("saves", [False, True])
def test_a_second_restore_keeps_the_writes_of_today(volume: Volume, saves: bool) -> None:
    dumps = {}
    for day in "monday", "tuesday":
        volume.fill(f"SET a {day}")
        dumps[day] = volume.dump.read_bytes()
    visit(volume, "tuesday", "SET a today; SAVE" if saves else "SET a today")
    for count, day in enumerate(["tuesday", "monday", "tuesday", "monday"]):
        volume.dump.write_bytes(dumps[day])
        visit(volume, day, ARMAZEM_KEEP="" if saves or count > 0 else volume.choice("redis"))
    assert sorted(path.parent.suffix for path in volume.path.glob("armazem.*/CURRENT")) == [".previous", ".unwritten"]
    shutil.rmtree(volume.path / "armazem")
    (volume.path / "armazem.previous").rename(volume.path / "armazem")
    visit(volume, "today", ARMAZEM_KEEP=volume.choice("armazem"))


def test_a_log_without_its_manifest_is_not_offered(volume: Volume) -> None:
    volume.fill("SET a torn", *AOF)
    next(volume.path.glob("appendonlydir/*.manifest")).unlink()
    (volume.path / "appendonly.aof").write_bytes(encode("SET", "a", "whole"))
    visit(volume, "whole", "PING", *AOF, ARMAZEM_KEEP=volume.choice("redis", *AOF))


def test_a_copy_whose_store_is_older_than_its_dump(volume: Volume, tmp_path: Path) -> None:
    with volume.ours() as redis:
        send(redis, "SET a old")
    early = shutil.copytree(volume.path / "armazem", tmp_path / "early")
    visit(volume, "old", "SET a saved; SAVE")
    shutil.copy2(volume.path / "armazem/REDIS-FILES", early)
    shutil.rmtree(volume.path / "armazem")
    early.rename(volume.path / "armazem")
    visit(volume, "saved", ARMAZEM_KEEP=volume.choice("redis"))
