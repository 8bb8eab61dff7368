"""armazem get --output and export --to: under a name stands the whole value, or what stood there before."""
import json
import os
import stat
import threading

import pytest

from support.commands import finish, start, url_of
from support.small_disk import small_disk

VALUE = bytes(range(256)) * 3000  # more than a pipe holds


@pytest.fixture
def stored(ask, key):
    assert ask("put", key, "-", given=VALUE).code == 0
    return key


def umask():
    mask = os.umask(0o077)
    os.umask(mask)
    return mask


def names(folder):
    return sorted(each.name for each in folder.iterdir())


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_a_new_file(ask, stored, tmp_path):
    done = ask("get", stored, "--output", tmp_path / "new")
    assert (done.code, done.out, done.err) == (0, b"", b"")
    assert (tmp_path / "new").read_bytes() == VALUE
    assert names(tmp_path) == ["new"] and mode_of(tmp_path / "new") == 0o666 & ~umask()


def test_json_goes_there_too(ask, stored, tmp_path):
    done = ask("get", stored, "--json", "--output", tmp_path / "new")
    assert (done.code, done.out, done.err) == (0, b"", b"")
    assert json.loads((tmp_path / "new").read_text())["key"] == stored


def test_a_file_is_replaced_and_never_written_into(ask, stored, tmp_path):
    old = tmp_path / "file"
    old.write_bytes(b"old")
    old.chmod(0o602)
    os.link(old, tmp_path / "other name")
    assert ask("get", stored, "--output", old).code == 0
    assert old.read_bytes() == VALUE and mode_of(old) == 0o602, "as readable as it was"
    assert (tmp_path / "other name").read_bytes() == b"old"
    assert names(tmp_path) == ["file", "other name"]


def test_a_link_stays(ask, stored, tmp_path):
    (tmp_path / "folder").mkdir()
    target = tmp_path / "folder" / "target"
    target.write_bytes(b"old")
    link = tmp_path / "link"
    link.symlink_to("folder/target")
    assert ask("get", stored, "--output", link).code == 0
    assert link.is_symlink() and target.read_bytes() == VALUE
    assert names(tmp_path) == ["folder", "link"] and names(tmp_path / "folder") == ["target"]


def test_without_an_answer_the_file_stays_as_it_was(ask, run, key, tmp_path):
    file = tmp_path / "file"
    file.write_bytes(b"old")
    assert ask("get", key, "--output", file).code == 1
    assert run("get", key, "--output", file, "--url", "http://127.0.0.1:1").code == 4
    assert file.read_bytes() == b"old" and names(tmp_path) == ["file"]
    assert ask("get", key, "--output", tmp_path / "new").code == 1 and names(tmp_path) == ["file"]


def test_a_directory_without_room(ask, stored, tmp_path, owns_process):
    with small_disk(tmp_path, len(VALUE) // 2048) as disk:
        (disk.seen / "file").write_bytes(b"old")
        done = ask("get", stored, "--output", disk.folder / "file", prefix=disk.enter)
        assert done.code == 6 and b"cannot write " in done.err and b"No space left on device" in done.err, done
        assert names(disk.seen) == ["file"] and (disk.seen / "file").read_bytes() == b"old"
        # What an export has so far stays for --resume, under the other name.
        done = ask("export", "--quiet", "--prefix", stored, "--to", disk.folder / "file", prefix=disk.enter)
        assert done.code == 6 and b"No space left on device" in done.err, done
        assert names(disk.seen) == ["file", "file.partial"] and (disk.seen / "file").read_bytes() == b"old"


def test_places_that_cannot_be_written(ask, stored, tmp_path):
    for place, why in [(tmp_path / "no" / "such", b"No such file"), (tmp_path, b"Is a directory")]:
        done = ask("get", stored, "--output", place)
        assert done.code == 6 and b"cannot write " in done.err and why in done.err, done
    assert names(tmp_path) == []


def test_a_file_that_is_read_only(ask, stored, tmp_path):
    if os.geteuid() == 0:
        pytest.skip("root may write anything")
    file = tmp_path / "file"
    file.write_bytes(b"old")
    file.chmod(0o400)
    done = ask("get", stored, "--output", file)
    assert done.code == 6 and b"Permission denied" in done.err and file.read_bytes() == b"old", done


@pytest.fixture(params=["-", "link"])
def standard_output(request, tmp_path_factory):
    """A name of it. The link is as /dev/stdout is, which a program that is wrong would replace, for all of this machine."""
    if request.param == "-":
        return "-"
    link = tmp_path_factory.mktemp("dev") / "stdout"
    link.symlink_to("/proc/self/fd/1")
    return link


def test_standard_output(ask, stored, standard_output):
    assert ask("get", stored, "--output", standard_output).out == VALUE


def test_standard_output_that_is_a_file(server, stored, tmp_path, standard_output):
    """As a shell's >> opens it: it goes on behind what is there, and nothing is put in its place."""
    log = tmp_path / "log"
    log.write_bytes(b"before\n")
    with log.open("ab") as out:
        done = finish(start("get", stored, "--url", url_of(server), "--output", standard_output, stdout=out))
        assert done.code == 0, done
        out.write(b"after\n")
    assert log.read_bytes() == b"before\n" + VALUE + b"after\n" and names(tmp_path) == ["log"]


@pytest.mark.parametrize("command", [["get", "KEY", "--output"], ["export", "--quiet", "--prefix", "KEY", "--to"]], ids=["get", "export"])
def test_a_fifo_is_written_and_not_replaced(ask, stored, tmp_path, command):
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    got = []
    reader = threading.Thread(target=lambda: got.append(fifo.read_bytes()), daemon=True)
    reader.start()
    try:
        done = ask(*[stored if word == "KEY" else word for word in command], fifo)
    finally:
        os.close(os.open(fifo, os.O_RDWR | os.O_NONBLOCK))  # whoever still waits for a writer sees the end
        reader.join(20)
    assert done.code == 0, done
    assert got == [VALUE] if command[0] == "get" else got[0].startswith(b'{"key":"' + stored.encode())
    assert fifo.is_fifo() and names(tmp_path) == ["fifo"]


def test_an_export_replaces_a_file_when_it_is_complete(ask, stored, tmp_path):
    file = tmp_path / "x"
    file.write_bytes(b"old")
    file.chmod(0o600)
    assert ask("export", "--prefix", stored, "--to", file).code == 0
    assert file.read_bytes().count(b"\n") == 2 and mode_of(file) == 0o600 and names(tmp_path) == ["x"]
