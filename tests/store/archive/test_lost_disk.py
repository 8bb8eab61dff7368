"""A new server continues from the archive, and only one server writes it."""

import contextlib
import shutil
import signal

import pytest

from support.archives import ask, logged, metric, until_archived
from support.server import run_to_exit
from support.small_disk import small_disk


def stopped_server(archive):
    server = archive.serve()
    ask(server, "SET", "key", "value")
    server.stop()
    return server


@pytest.mark.parametrize("disks", [1, pytest.param(10, marks=pytest.mark.slow)])
def test_lost_disks_continue_one_chain(archive, disks):
    server = archive.serve("--restore-if-empty")
    logged(server, "a new, empty store begins")
    for count in range(1, disks + 1):
        assert ask(server, "RPUSH", "jobs", count) == count
        until_archived(server)
        assert metric(server, "gaps_total") == 0
        server.kill()
        shutil.rmtree(server.data)
        server.restart()
    archive.assert_equals(server)
    assert archive.doctor().text("ok archive restorable").count("from ") == 1


def test_an_empty_directory_needs_the_flag(archive):
    stopped_server(archive)
    data = archive.new_path()
    assert "add --restore-if-empty" in archive.refusal(data)
    assert ask(archive.serve("--restore-if-empty", data=data), "GET", "key") == b"value", "a stop sends the rest"


def test_the_new_disk_may_be_the_data_directory_itself(directory, tmp_path):
    stopped_server(directory)
    (mount := tmp_path / "disk").mkdir()
    with small_disk(mount, 400 << 10) as disk:
        (disk.seen / "lost+found").mkdir()
        server = directory.serve("--restore-if-empty", data=mount, prefix=disk.enter)
        assert ask(server, "GET", "key") == b"value"
        server.stop()


def test_an_interrupted_restore_is_repeated_or_finished(directory):
    stopped_server(directory)
    data = directory.new_path()
    (data / "from-archive.partial/data").mkdir(parents=True)
    (data / "from-archive.partial/data/000009.sst").write_text("half")
    server = directory.serve("--restore-if-empty", data=data)
    server.stop()
    (data / "from-archive").mkdir()
    for path in [data / "CURRENT", *data.glob("*.sst")]:
        path.rename(data / "from-archive" / path.name)
    assert run_to_exit("serve", "--port", 0, "--data", data)[0] == 1
    assert ask(server.restart(), "GET", "key") == b"value"


def test_the_old_server_ends_and_keeps_its_data(archive, start_server):
    old = archive.serve()
    ask(old, "SET", "key", "old")
    until_archived(old)
    old.process.send_signal(signal.SIGSTOP)
    try:
        new = archive.serve("--restore-if-empty")
    finally:
        old.process.send_signal(signal.SIGCONT)
    with contextlib.suppress(OSError):  # A write of its own housekeeping may already have ended it.
        ask(old, "SET", "late", "write")
    assert old.wait_exit() == 2
    assert "another server" in logged(old, "this server stops")["reason"]
    assert "another server" in archive.refusal(old.data, code=2)
    with archive.down():
        archive.refusal(old.data)
    assert ask(start_server("--redis-port", 0, data=old.data), "GET", "key") == b"old"
    ask(new, "SET", "key", "new")
    archive.assert_equals(new)


def test_a_directory_that_was_rolled_back_is_refused(archive):
    server = stopped_server(archive)
    earlier = shutil.copytree(server.data, archive.new_path())
    ask(server.restart(), "SET", "key", "later")
    server.stop()
    assert "a later state of this data directory" in archive.refusal(earlier, code=2)


def test_the_archive_of_another_store_is_refused(archive, start_server):
    stopped_server(archive)
    names = archive.names()
    assert "belongs to another store" in archive.refusal(archive.restore(), "--restore-if-empty")
    (elsewhere := archive.new_path()).mkdir()
    other = start_server("--redis-port", 0, "--archive", elsewhere)
    while len(list(elsewhere.glob("*/*"))) <= len(names) + 1:
        ask(other, "INCR", "count")
        until_archived(other)
    other.stop()
    assert "belongs to another store" in archive.refusal(other.data, code=2)
    for data in other.data, archive.restore():
        assert "problem archive owner" in archive.doctor("--data", data).wrong
    assert archive.names() == names
