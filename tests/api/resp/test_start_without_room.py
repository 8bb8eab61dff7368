"""A start needs no more room than a running server."""

import errno
import os
import shutil

import pytest

from support.archives import DirectoryArchive, until_archived
from support.resp_checks import REDIS_PORT, MiB, assert_error, scan_pages
from support.server import run_to_exit
from support.small_disk import small_disk
from support.wait import until

pytestmark = pytest.mark.usefixtures("owns_process")

# They stay in the write buffer, so no flush changes the free space.
VALUES = {b"%04d" % number: os.urandom(5000) for number in range(1200)}


@pytest.fixture
def disk(tmp_path):
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", 320 * 1024) as made:
        yield made


def store_values(redis):
    assert {redis("SET", *pair) for pair in VALUES.items()} == {"OK"}


def leave_free(disk, free):
    """A running server allocates room too, so the ballast grows in steps, and a step may find the disk full."""
    with (disk.seen / "ballast").open("ab") as ballast:
        while (excess := shutil.disk_usage(disk.seen).free - free) > 0:
            try:
                os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, min(excess, MiB))
            except OSError as error:
                assert error.errno == errno.ENOSPC


def assert_reads_and_then_writes(redis, disk):
    assert redis("MGET", *VALUES) == list(VALUES.values())
    assert [name for page in scan_pages(redis) for name in page] == list(VALUES)
    assert_error(redis("SET", "new", 1), "TRYAGAIN", "no room")
    (disk.seen / "ballast").unlink()
    until(lambda: redis("SET", "new", 1) == "OK", 60, "writes work without a restart", every=0.1)


@pytest.mark.parametrize(("end", "free"), [("stop", 0), ("kill", 0), ("kill", 3 * MiB)])
def test_it_serves_reads_until_there_is_room(disk, start_server, connect_redis, end, free):
    server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
    store_values(connect_redis(server))
    leave_free(disk, free)
    getattr(server, end)()
    assert_reads_and_then_writes(connect_redis(server.start()), disk)
    server.kill()
    assert connect_redis(server.start())("MGET", "new", *VALUES) == [b"1", *VALUES.values()]


def test_it_keeps_a_second_server_away_and_can_stop(disk, start_server, connect_redis):
    server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
    store_values(connect_redis(server))
    server.kill()
    leave_free(disk, 0)
    assert "serves only reads" in server.start().log()
    code, printed = run_to_exit("serve", "--port", 0, "--data", server.data, prefix=disk.enter)
    assert code == 1 and "in use by another process" in printed, printed
    server.stop()
    assert_reads_and_then_writes(connect_redis(server.start()), disk)


@pytest.mark.slow
@pytest.mark.parametrize("free", [0, 5 * MiB])
def test_its_archive_goes_on_afterwards(disk, start_server, connect_redis, tmp_path, free):
    archive = DirectoryArchive(start_server, tmp_path)
    server = archive.serve(data=disk.folder / "data", prefix=disk.enter)
    until_archived(server)
    store_values(connect_redis(server))
    server.kill()
    leave_free(disk, free)
    assert_reads_and_then_writes(connect_redis(server.start()), disk)
    archive.assert_equals(server)
    server.stop()
