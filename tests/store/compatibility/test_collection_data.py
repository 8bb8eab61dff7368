"""The collections of released programs open whole, their unconfirmed jobs return, and workers can go on."""

import gzip
from pathlib import Path

import pytest

from compatibility.collection_sample import (
    EXPIRY_HOURS,
    OTHER_DATABASE,
    PAGED_COUNT,
    assert_usable,
    member,
    observe,
    run,
)
from compatibility.recorded import FIXTURES, clock, expected_of, fixtures, unpack
from compatibility.servers import Schema, armazem
from support.commands import url_of
from support.doctor import doctor
from support.large_collections import page_counts
from support.resp_checks import REDIS_PORT, Start
from support.server import Server
from support.wait import until


def assert_whole(server: Server, name: str) -> None:
    """The answers were recorded before the pops, so all jobs must return. They do so in one transaction."""
    until(lambda: run(server, OTHER_DATABASE, [["EXISTS", "only job"]]) == [1], 30, "the jobs to return")
    assert observe(server) == expected_of(name)


@pytest.mark.parametrize("name", fixtures("collections/*.tar.gz"))
def test_a_data_directory(name: str, start_server: Start, tmp_path: Path) -> None:
    data = unpack(name, tmp_path / "data")
    assert page_counts(doctor("--data", data))[0] == PAGED_COUNT
    server = start_server(*REDIS_PORT, *clock(), data=data)
    assert_whole(server, name)
    assert_usable(server)
    before = observe(server)
    server.kill()
    assert observe(server.restart()) == before, "the changes are durable, and no job returns twice"


@pytest.mark.parametrize("name", fixtures("collections/data-killed.tar.gz"))
def test_collections_expire_when_it_was_promised(name: str, start_server: Start, tmp_path: Path) -> None:
    server = start_server(*REDIS_PORT, *clock(EXPIRY_HOURS + 1), data=unpack(name, tmp_path / "data"))
    until(lambda: run(server, 0, [["LINDEX", "flat list", 0]]) == [member(1)], 30, "the jobs to return")
    assert run(server, OTHER_DATABASE, [["KEYS", "*"]]) == [[]]


@pytest.mark.parametrize("has_disk", [False, True])
@pytest.mark.parametrize("name", fixtures("archive/objects.tar.gz"))
def test_an_archive_is_restored_and_continued(name: str, has_disk: bool, start_server: Start, tmp_path: Path) -> None:
    options = [*REDIS_PORT, *clock(), "--archive", unpack(name, tmp_path / "objects"), "--restore-if-empty"]
    data = unpack(name.replace("objects", "data"), tmp_path / "data") if has_disk else None
    server = start_server(*options, data=data)
    assert_whole(server, name)
    assert_usable(server)
    before = observe(server)
    server.stop()
    assert "has a gap" not in server.log()
    has_format_1 = name.startswith(("41e7196", "0028973"))
    assert ("did not record its retention" in server.log()) == (has_format_1 and not has_disk)
    assert observe(start_server(*options)) == before


def test_an_upgrade_with_a_mistyped_archive_can_be_corrected(start_server: Start, tmp_path: Path) -> None:
    name = "0028973/archive/objects.tar.gz"
    options = [*REDIS_PORT, *clock(), "--archive"]
    data = unpack(name.replace("objects", "data"), tmp_path / "data")
    (typo := tmp_path / "typo").mkdir()
    start_server(*options, typo, data=data).stop()
    start_server(*options, objects := unpack(name, tmp_path / "objects"), data=data).stop()
    assert_whole(start_server(*options, objects, "--restore-if-empty"), name)


@pytest.mark.parametrize("name", fixtures("collections/dump.sql.gz"))
def test_sql_tables(name: str, schema: Schema, start_server: Start) -> None:
    schema.load(gzip.decompress((FIXTURES / name).read_bytes()).decode())
    armazem("migrate", "--store", schema.url)
    assert page_counts(doctor("--store", schema.url))[0] == PAGED_COUNT
    server = start_server("--store", schema.url, *REDIS_PORT, *clock())
    assert_whole(server, name)
    assert_usable(server)


@pytest.mark.parametrize("name", fixtures("collections/export.ndjson.gz"))
def test_an_export(name: str, start_server: Start) -> None:
    server = start_server(*REDIS_PORT, *clock())
    armazem("import", "--url", url_of(server), "--from", FIXTURES / name)
    assert_whole(server, name)
    assert_usable(server)
