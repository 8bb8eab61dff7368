"""`armazem restore` gives one past state, or fails and leaves nothing. `doctor` says which."""

import os
import re

import pytest

from support.archives import ask, logged, until_archived
from support.commands import url_of
from support.resp import RespConnection
from support.server import run_to_exit
from support.wait import until

ACCIDENTS = {
    "flushall": [["FLUSHALL"]],
    "flushdb in MULTI": [["MULTI"], ["FLUSHDB"], ["EXEC"]],
    "flushall in a script": [["EVAL", "return redis.call('flushall')", 0]],
    "prefix delete": [],
}


def export_of(server):
    code, lines = run_to_exit("export", "--quiet", "--url", url_of(server))
    assert code == 0
    return [line for line in lines.splitlines() if '"key"' in line]


@pytest.mark.parametrize("accident", ACCIDENTS)
def test_the_log_has_the_time_before_an_accident(directory, start_server, make_client, accident):
    server = directory.serve("--redis-allow-flush")
    until_archived(server)
    ask(server, "SET", "key", "value", "EX", 9999)
    ask(server, "RPUSH", "kept jobs", *range(20_000))
    before = export_of(server)
    assert len(before) == 2
    with RespConnection(server.redis_address) as redis:
        redis.pipeline(ACCIDENTS[accident]) or make_client(server).request("DELETE", "/store?prefix=k")
    until_archived(server)
    assert directory.content() == {}
    restored = directory.restore("--at", logged(server, "removing many keys")["restore_at"])
    assert export_of(start_server(data=restored)) == before


@pytest.mark.parametrize("harm", ["missing", "damaged"])
def test_a_bad_object_is_named_with_the_state_before_it(archive, harm):
    server = archive.serve()
    ask(server, "INCR", "count")
    server.stop()
    good = len(archive.names())
    for _ in range(2):
        ask(server.restart(), "INCR", "count")
        server.stop()
    assert not any("archive" in finding for finding in archive.doctor().wrong)
    bad = archive.names()[good]
    archive.remove(bad) if harm == "missing" else archive.write(bad, archive.read(bad)[:-1])

    printed = archive.failed_restore()
    assert f"object {bad} is {harm}" in printed
    for point in re.search(r"is of (\S+): use 'armazem restore --at (\S+)'", printed).groups():
        assert archive.content("--at", point) == {(0, b"count"): (b"1", False)}
    data = archive.new_path()
    assert f"object {bad} is {harm}" in archive.refusal(data, "--restore-if-empty")
    assert not list(data.iterdir())
    report = archive.doctor()
    assert bad in report.text("warning archive objects") and "problem archive newest" in report.wrong


def test_no_data_is_replaced_and_no_error_is_an_empty_archive(archive):
    assert "the archive is empty" in archive.failed_restore()
    assert "warning archive newest" in archive.doctor().wrong
    server = archive.serve()
    server.stop()
    code, printed = archive.run("restore", "--to", server.data)
    assert code == 1 and "not an empty directory" in printed
    assert "begins after" in archive.failed_restore("--at", "2 days ago")
    with archive.down():
        assert "cannot list" in archive.failed_restore()
        assert "cannot list" in archive.refusal(data := archive.new_path(), "--restore-if-empty")
        assert not data.exists()
        assert "problem archive connection" in archive.doctor().wrong


@pytest.mark.slow
def test_values_of_64_mib_in_a_pass_and_as_changes(archive, start_server):
    options = ("--value-max", "64MiB")  # A small machine has a lower default.
    before = start_server("--redis-port", 0, *options)
    ask(before, "MSET", "first", os.urandom(64 << 20), "second", "small")
    before.stop()
    server = archive.serve(*options, data=before.data)
    until_archived(server)
    ask(server, "SET", "third", os.urandom(64 << 20))
    archive.assert_equals(server)
    assert run_to_exit("backup", "--data", server.data, "--to", archive.new_path(), seconds=120)[0] == 0


def test_pruning_removes_only_its_own_old_objects(archive):
    foreign = ["0-notes", "00000000/0001.copy", "00000000/0000-a", "readme"]
    for name in foreign:
        archive.write(name, b"mine")
    server = archive.serve("--archive-keep", "1s")
    until(lambda: ask(server, "INCR", "count") and archive.names()[0] > "00000000/0003", 120, "pruning", every=0.2)
    count = ask(server, "GET", "count")
    server.stop()
    assert archive.content() == {(0, b"count"): (count, False)}
    assert [archive.read(name) for name in foreign] == [b"mine"] * len(foreign)
    assert not any("archive" in finding for finding in archive.doctor().wrong)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("serve --restore-if-empty", "needs --archive"),
        ("serve --archive . --store memory", "only the embedded store"),
        ("serve --archive gs://bucket", "s3://BUCKET/PREFIX or a directory"),
        ("serve --archive s3://id:hunter2@bucket/x", "AWS_SECRET_ACCESS_KEY"),
        ("serve --archive . --archive-every 1h", "at most 30s"),
        ("restore --to x", "needs --from"),
        ("restore --archive . --to x --at soon", "is not a time"),
    ],
)
def test_wrong_settings(arguments, words):
    code, printed = run_to_exit(*arguments.split())
    assert code == 2 and words in printed and "hunter2" not in printed, printed
