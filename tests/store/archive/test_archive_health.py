"""An archive that looks healthy can be restored, and its history is never shortened by accident."""

import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from support.archives import Archive, DirectoryArchive, S3Archive, ask, logged, metric, until_archived
from support.client import Client
from support.doctor import doctor
from support.minio import MISSING, Minio
from support.server import Server
from support.wait import until

QUICK = ("--archive-every", "20ms")


def add_objects(server: Server, count: int) -> None:
    for _ in range(count):
        ask(server, "INCR", "count")
        until_archived(server)


def test_a_hole_starts_a_new_copy_and_doctor_names_it(archive: Archive) -> None:
    server = archive.serve(*QUICK)
    add_objects(server, 8)
    server.stop()
    gone = archive.names()[3:6]
    for name in gone:
        archive.remove(name)
    assert gone[-1] in logged(server.restart(), "has a gap")["reason"] and metric(server, "gaps_total") == 1
    archive.assert_equals(server)
    report = archive.doctor()
    assert f"{gone[0]} to {gone[-1]} are missing" in report.text("warning archive objects")
    assert "no state between" in report.text("note archive gap") and "problem archive newest" not in report.wrong


def test_an_emptied_object_is_repaired_before_the_stop(archive: Archive) -> None:
    add_objects(server := archive.serve(*QUICK), 4)
    server.stop()
    server.restart()
    until(lambda: metric(server, "size_bytes") > 0, 60, "the first audit")
    archive.write(archive.names()[3], b"")
    server.stop()
    assert archive.content() == {(0, b"count"): (b"4", False)}


def test_only_writes_count_as_unsent(directory: DirectoryArchive) -> None:
    (server := directory.serve()).stop()
    with directory.down():
        server.restart().stop()
        assert "lacks the last writes" not in server.log()
        assert "warning archive unsent" not in doctor("--data", server.data).wrong
        ask(server.restart(), "SET", "key", os.urandom(100_000))
        until(lambda: metric(server, "outbox_bytes") > 100_000, 60, "the write is packed")
        server.kill()
    assert "warning archive unsent" in doctor("--data", server.data).wrong


def test_a_mount_that_was_away_is_repaired_before_the_stop(directory: DirectoryArchive) -> None:
    (bare := directory.new_path()).mkdir()
    link = directory.new_path()

    def mount(folder: Path) -> None:
        (new := directory.new_path()).symlink_to(folder)
        new.replace(link)

    mount(directory.folder)
    server = directory.start_server("--redis-port", 0, "--archive", link, *QUICK)
    for folder in directory.folder, bare, directory.folder:
        mount(folder)
        add_objects(server, 2)
    server.stop()
    assert directory.content() == {(0, b"count"): (b"6", False)}


def test_a_copy_steps_back_when_the_mount_of_production_appears(directory: DirectoryArchive) -> None:
    mount_point, away, copied = (directory.new_path() for _ in range(3))
    production = directory.serve()
    production.stop()
    shutil.copytree(production.data, copied)
    mount_point.mkdir()
    copy = directory.start_server("--redis-port", 0, "--archive", mount_point, *QUICK, data=copied)
    add_objects(copy, 12)
    add_objects(production.restart(), 1)
    mount_point.rename(away)
    mount_point.symlink_to(directory.folder)
    ask(copy, "SET", "count", 1000)
    until(lambda: not copy.running() or "may be a copy" in copy.log(), 60, "the copy steps back")
    production.kill()
    rebooted = shutil.copytree(production.data, directory.new_path())
    production = directory.start_server("--redis-port", 0, "--archive", directory.folder, *QUICK, data=rebooted)
    add_objects(production, 20)
    production.stop()
    copy.kill()
    assert directory.content() == {(0, b"count"): (b"21", False)}


@pytest.mark.slow
def test_a_mount_that_hangs_blocks_neither_the_start_nor_an_idle_stop(directory: DirectoryArchive) -> None:
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        pytest.skip("a mount that hangs needs root and /dev/fuse")
    # Nobody answers for this file system, and it ends with the server.
    script = 'exec 9<>/dev/fuse && mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 x "$0" && exec "$@"'
    prefix = ["unshare", "--mount", "sh", "-c", script, str(directory.folder)]
    if subprocess.run([*prefix, "true"], check=False, timeout=60).returncode != 0:
        pytest.skip("mounting FUSE is not permitted here")
    (below := directory.folder / "shop").mkdir()
    server = directory.start_server("--redis-port", 0, "--archive", below)
    server.stop()
    server.prefix = prefix
    server.restart().stop()
    assert logged(server, "a call to the archive or the disk hangs")
    assert ask(server.restart(), "INCR", "count") == 1
    logged(server, "the archive has not answered yet")
    server.kill()


def test_a_lost_flag_keeps_the_alert(directory: Archive) -> None:
    server = directory.serve()
    server.stop()
    assert "warning archive unsent" not in doctor("--data", server.data).wrong
    without = directory.start_server(data=server.data)
    until(lambda: metric(without, "lag_seconds") > 0.5, 30, "the lag grows")
    assert "this disk is still needed" in doctor("--data", server.data).text("note archive unsent")
    assert "warning archive unsent" in directory.doctor("--data", server.data).wrong


def test_an_old_state_is_restored_with_a_warning(directory: Archive) -> None:
    directory.serve("--test-clock-offset=-3d").stop()
    code, printed = directory.run("restore", "--to", directory.new_path())
    assert code == 0 and "warning: the archive's newest state is 72 hours old" in printed
    assert "72 hours old" in logged(directory.serve("--restore-if-empty"), "state is old")["reason"]


def test_only_the_flag_shortens_the_retention(archive: Archive) -> None:
    archive.serve("--archive-keep", "90d").stop()
    recovered = archive.serve("--restore-if-empty")
    recovered.stop()
    assert "a retention of 90d" in archive.doctor().text("ok archive size")
    assert logged(recovered.restart(), '"archiving"')["keep_seconds"] == 90 * 86400
    recovered.stop()
    assert logged(archive.serve("--archive-keep", "1s", data=recovered.data), "removed old objects")["objects"] > 0


def test_a_flush_is_undone_exactly_despite_a_long_interval_and_a_wrong_clock(archive: Archive) -> None:
    archive.serve(data=(data := archive.new_path())).stop()
    server = archive.serve("--archive-every", "10s", "--redis-allow-flush", data=data)
    for count in 1, 2:
        ask(server, "SET", "key", count)
        ask(server, "FLUSHALL")
    server.stop()
    flushed_at, line = time.time(), logged(server, "removing many keys")
    behind = archive.serve("--test-clock-offset=-4s", data=data)
    until(lambda: ask(behind, "INCR", "count") and time.time() > flushed_at + 4, 60, "the time repeats", every=0.2)
    behind.stop()
    assert archive.content("--at", line["restore_at"]) == {(0, b"key"): (b"2", False)} and line["exact"]
    assert archive.content("--at", logged(server, "ends before the removal")["object"]) == {(0, b"key"): (b"2", False)}


def test_the_point_of_a_flush_survives_a_crash(directory: Archive) -> None:
    directory.serve(data=(data := directory.new_path())).stop()
    server = directory.serve("--archive-every", "10s", "--redis-allow-flush", data=data)
    for key in range(20):
        ask(server, "SET", key, os.urandom(500_000))
    ask(server, "FLUSHALL")
    server.kill()
    point = logged(server, "removing many keys")["restore_at"]
    server.restart().stop()
    assert len(directory.content("--at", point)) == 20


def test_a_delete_that_matches_nothing_takes_no_point(directory: Archive, make_client: Callable[..., Client]) -> None:
    ask(server := directory.serve(), "SET", "key", "value")
    until_archived(server)
    client = make_client(server)
    for prefix in ["other"] * 80 + ["key"]:
        assert client.request("DELETE", f"/store?prefix={prefix}").status == 200
    server.stop()
    assert logged(server, "removing many keys")["exact"] and server.log().count("ends before the removal") == 1


def test_the_size_and_the_oldest_time_are_metrics(archive: Archive) -> None:
    begun = time.time()
    server = archive.serve()
    ask(server, "SET", "key", os.urandom(100_000))
    until_archived(server)

    def is_exact() -> bool:
        return bool(metric(server, "size_bytes") == sum(len(archive.read(name)) for name in archive.names()))

    until(is_exact, 150, "the size", every=0.5)
    assert begun <= metric(server, "oldest_timestamp_seconds") <= time.time()


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=str(MISSING))
@pytest.mark.parametrize("is_locked", [False, True])
def test_pruning_in_a_versioned_bucket(start_server: Callable[..., Server], tmp_path: Path, is_locked: bool) -> None:
    with contextlib.closing(Minio(tmp_path)) as minio:
        s3 = S3Archive(minio, start_server, tmp_path)
        s3.serve(data=(data := s3.new_path())).stop()
        versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        assert minio.request("PUT", "?versioning=", versioning)[0] == 200
        if is_locked:
            rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
            enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>"
            lock = f"<ObjectLockConfiguration>{enabled}{rule}</ObjectLockConfiguration>"
            assert minio.request("DELETE", "", header="x-minio-force-delete: true")[0] == 204
            assert minio.request("PUT", "", header="x-amz-bucket-object-lock-enabled: true")[0] == 200
            assert minio.request("PUT", "?object-lock=", lock.encode())[0] == 200
        server = s3.serve("--archive-keep", "1s", *QUICK, data=data)
        until(lambda: ask(server, "INCR", "count") and s3.names()[0] > "00000000/0012", 120, "pruning", every=0.2)
        count = ask(server, "GET", "count")
        server.stop()
        versions = minio.request("GET", f"?prefix={s3.prefix}%2F0&versions=")[1]
        assert (b"<DeleteMarker>" in versions) == ("pruning frees no space" in server.log()) == is_locked
        assert is_locked or versions.count(b"<Version>") == len(s3.names())
        assert "NoncurrentVersionExpiration" in s3.doctor().text("note archive versions")
        assert s3.content() == {(0, b"count"): (count, False)}
