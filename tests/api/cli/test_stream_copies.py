"""Streams with their groups in `get`, `list`, `export`, `import`, `backup` and `doctor`."""

import contextlib
import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.commands import finish, start, url_of
from support.doctor import doctor
from support.large_collections import page_counts
from support.redis_server import RedisServer
from support.resp import RespConnection
from support.resp_checks import Start
from support.server import Server
from support.streams import copied_content, fill_stream, stream_content
from support.wait import until

pytestmark = pytest.mark.slow

OPTIONS = ("--redis-port", "0", "--value-max", "64KiB")
SIZES = {"empty": 0, "flat": 3, "paged": 200, "large": 7000}


def output(name: str, server: Server, *args: object) -> str:
    done = finish(start(name, "--url", url_of(server), *args))
    assert done.code == 0, done
    return str(done.out)


def contents(server: Server) -> list[object]:
    with RespConnection(server.redis_address) as redis:
        return [stream_content(redis, name) for name in SIZES]


@pytest.fixture(scope="module", params=[64, 1900])
def options(request: pytest.FixtureRequest) -> tuple[object, ...]:
    return *OPTIONS, "--page-size", request.param


@pytest.fixture(scope="module")
def source(options: tuple[object, ...]) -> Iterator[Server]:
    with contextlib.closing(Server(*options)) as server, RespConnection(server.start().redis_address) as redis:
        for name, count in SIZES.items():
            fill_stream(redis, name, count)
        yield server


@pytest.mark.parametrize("name", SIZES)
def test_get_prints_every_member_and_counts_the_entries(source: Server, name: str) -> None:
    entry = json.loads(output("get", source, name, "--json"))
    assert entry["value"] == json.loads(output("get", source, name))
    ids = [member["id"] for member in entry["value"] if member["kind"] == "entry"]
    assert ids == [f"{number}-0" for number in range(2, SIZES[name] + 1)]
    assert (entry["type"], entry["count"]) == ("stream", len(ids))
    assert [member["group"] for member in entry["value"] if member["kind"] == "group"] == [
        "workers",
        {"base64": "/w=="},
    ]


@pytest.mark.parametrize("file", ["copy.ndjson", "copy.json"])
def test_export_and_import_keep_everything(
    source: Server, start_server: Start, options: tuple[object, ...], tmp_path: Path, file: str
) -> None:
    target = start_server(*options)
    output("export", source, "--to", tmp_path / file, *(["--format", "json"] if file == "copy.json" else []))
    output("import", target, tmp_path / file)
    assert contents(target) == contents(source)
    assert page_counts(doctor("--data", target.data))[0] == 1, "only the stream above --value-max arrives in parts"


def test_a_backup_keeps_streams_and_the_sweep_removes_their_pages(
    source: Server, start_server: Start, options: tuple[object, ...], tmp_path: Path
) -> None:
    copy = tmp_path / "copy"
    assert finish(start("backup", "--data", source.data, "--to", copy)).code == 0
    restored = start_server(*options, data=copy)
    assert contents(restored) == contents(source)
    with RespConnection(restored.redis_address) as redis:
        assert redis.pipeline([("DEL", "empty", "flat"), ("PEXPIRE", "paged", 1)]) == [2, 1]
        redis.pipeline(
            [("XTRIM", "large", "MAXLEN", 0), *(("XGROUP", "DESTROY", "large", g) for g in ("workers", b"\xff"))]
        )
    until(lambda: page_counts(doctor("--data", copy)) == (1, 0, 0), 60, "the end of the clean-up")


def test_import_from_redis_copies_groups(start_server: Start, options: tuple[object, ...], tmp_path: Path) -> None:
    target = start_server(*options)
    with (
        contextlib.closing(RedisServer(tmp_path, "--maxmemory", "100mb")) as redis,
        redis.connect() as theirs,
        RespConnection(target.redis_address) as ours,
    ):
        for name, count in SIZES.items():
            fill_stream(theirs, name, count)
        theirs.pipeline([("XADD", "wide", number, "f", "v" * 60_000) for number in (1, 2)])
        theirs("PEXPIRE", "large", 3_600_000)
        assert json.loads(output("import", target, "--from", redis.url, "--json"))["imported"] == len(SIZES) + 1
        now_ms = round(time.time() * 1000)
        for name in (*SIZES, "wide"):
            assert copied_content(ours, name, now_ms) == copied_content(theirs, name, now_ms), name
        assert ours("PTTL", "large") > 0


def test_import_from_redis_names_a_stream_that_does_not_fit(start_server: Start, tmp_path: Path) -> None:
    target = start_server(*OPTIONS)
    with contextlib.closing(RedisServer(tmp_path, "--maxmemory", "100mb")) as redis, redis.connect() as theirs:
        theirs.pipeline([("XADD", name, 1, "f", "v") for name in ("fits", "entry", "group")])
        theirs.pipeline([("XADD", "entry", 2, "f", "v" * 70_000), ("XGROUP", "CREATE", "group", "g" * 1025, 0)])
        done = finish(start("import", "--url", url_of(target), "--from", redis.url, "--json", "--allow-incomplete"))
    assert (done.code, done.json()["left_out"]) == (3, {"too large": 2})
    with RespConnection(target.redis_address) as ours:
        assert ours("KEYS", "*") == [b"fits"]
