"""A volume that has little room."""

import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.redis_volume import send
from support.resp import RespConnection
from support.resp_checks import MiB, assert_error
from support.small_disk import small_disk
from support.wait import until


def leave_free(disk, free):
    with (disk.seen / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk.seen).free - free)


def test_a_start_without_a_free_byte_serves_reads(volume):
    with small_disk(volume.path, 256 * 1024) as disk:
        volume.prefix = disk.enter
        with volume.ours("--dir", str(volume.path)) as redis:
            send(redis, "SET saved 1; SAVE; SET later 2")
        leave_free(disk, 0)
        with volume.ours("--dir", str(volume.path)) as redis:
            assert redis("MGET", "saved", "later") == [b"1", b"2"]
            (disk.seen / "ballast").unlink()
            until(lambda: redis("SET", "new", 1) == "OK", 60, "writes work without a restart", every=0.1)


@pytest.mark.slow
def test_a_save_without_room_makes_no_write_fail(volume):
    stop = threading.Event()

    def write():
        answers = []
        with RespConnection(volume.address) as writer:
            while not stop.is_set():
                answers.append(writer("SET", "written", len(answers)))
        return answers

    with small_disk(volume.path, 400 * 1024) as disk:
        volume.prefix, volume.may_lack_room = disk.enter, True
        with volume.ours("--dir", str(volume.path), "--appendonly", "yes") as redis, ThreadPoolExecutor() as pool:
            for number in range(1000):
                assert redis("SET", number, os.urandom(100_000)) == "OK"
            until(lambda: shutil.disk_usage(disk.seen).free > 200 * MiB, 60, "the compactions have ended")
            writing = pool.submit(write)
            try:
                for _ in range(3):
                    assert_error(redis("SAVE"), "ERR", "no room for the dump")
            finally:
                stop.set()
            assert set(writing.result()) == {"OK"}
