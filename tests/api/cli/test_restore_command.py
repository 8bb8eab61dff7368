"""armazem restore puts a backup or an archive in the place of the data directory, and keeps what it replaces."""

import os
import shutil

import pytest

from support.commands import finish, start, url_of
from support.wait import until


def run(*arguments, **options):
    return finish(start(*arguments, **options))


@pytest.fixture
def data(tmp_path):
    return tmp_path / "data"


@pytest.fixture
def backup(start_server, data, tmp_path):
    """It has the value 'saved'. The data directory has 'later', and its server has stopped."""
    server = start_server(data=data)
    assert run("put", "--url", url_of(server), "k", "saved").code == 0
    assert run("backup", "--data", data, "--to", tmp_path / "backup").code == 0
    assert run("put", "--url", url_of(server), "k", "later").code == 0
    server.stop()
    return tmp_path / "backup"


@pytest.fixture
def value_in(start_server):
    def read(directory):
        server = start_server(data=directory)
        value = run("get", "--url", url_of(server), "k").out
        server.stop()
        return value

    return read


def files_of(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir() if path.is_file()}


def test_it_removes_what_an_interrupted_run_has_left(backup, data):
    shutil.copytree(backup, data.parent / "data.restored.partial" / "data")
    assert run("restore", "--from", backup, "--data", data).code == 0
    assert [path.name.partition("-")[0] for path in data.parent.glob("data.*")] == ["data.replaced"]


def test_a_backup_replaces_the_data_which_is_kept(backup, data, value_in):
    before = files_of(backup)
    done = run("restore", "--from", backup, "--data", f"{data}/")
    [replaced] = data.parent.glob("data.*")
    assert done.code == 0 and f"the replaced data is in {replaced}" in done.out, done
    assert (value_in(data), value_in(replaced), files_of(backup)) == ("saved", "later", before)


def test_a_backup_goes_into_a_new_directory(backup, data, value_in, tmp_path):
    assert run("restore", "--from", backup, "--to", tmp_path / "drill", env={"ARMAZEM_DATA": str(data)}).code == 0
    assert run("restore", "--from", backup, "--data", tmp_path / "new").code == 0
    assert [value_in(tmp_path / name) for name in ("drill", "new", "data")] == ["saved", "saved", "later"]


def test_an_archive_replaces_the_data(backup, start_server, data, value_in, tmp_path):
    archive = tmp_path / "archive"
    archive.mkdir()
    other = start_server("--archive", archive)
    until(lambda: run("restore", "--from", archive, "--to", tmp_path / "drill").code == 0, 120, "the first copy", 0.1)
    assert run("put", "--url", url_of(other), "k", "archived").code == 0
    other.stop()
    assert run("restore", "--from", archive, "--data", data).code == 0
    assert value_in(data) == "archived"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_root_gives_the_result_to_the_owner(backup, data):
    os.chown(data, 12345, 12345)
    assert run("restore", "--from", backup, "--data", data).code == 0
    assert {path.stat().st_uid for path in (data, *data.rglob("*"))} == {12345}


def test_a_running_server_keeps_its_data(backup, start_server, data):
    server = start_server(data=data)
    done = run("restore", "--from", backup, "--data", data)
    assert done.code != 0 and "a server is using it" in done.err, done
    assert run("get", "--url", url_of(server), "k").out == "later"


def test_a_mistake_changes_nothing(backup, data, tmp_path):
    damaged = shutil.copytree(backup, tmp_path / "damaged")
    for table in damaged.glob("*.sst"):
        table.write_bytes(table.read_bytes()[:-9])
    (tmp_path / "empty").mkdir()
    (tmp_path / "documents").mkdir()
    (tmp_path / "documents/letter").write_text("Dear all")
    before = files_of(data), sorted(tmp_path.iterdir())
    for arguments, complaint in (
        (["--data", data], "needs --from"),
        (["--from", backup], "needs --data"),
        (["--from", backup, "--data", data, "--at", "1 minute ago"], "--at is for an archive"),
        (["--from", backup, "--data", tmp_path / "documents"], "no data directory"),
        (["--from", tmp_path / "empty", "--data", data], "is empty"),
        (["--from", damaged, "--data", data], "damaged"),
    ):
        done = run("restore", *arguments)
        assert done.code != 0 and complaint in done.err, done
    assert (files_of(data), sorted(tmp_path.iterdir())) == before
