"""`armazem import --from redis://…` with collections of all four types and of any size."""

import contextlib
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.commands import Done, finish, start, url_of
from support.large_collections import TYPES, content, fill
from support.redis_server import RedisServer
from support.resp import RespConnection
from support.server import Server
from support.wait import SLOW, until

Start = Callable[..., Server]
OPTIONS = ("--redis-port", "0", "--value-max", "64KiB")


@pytest.fixture
def redis(tmp_path: Path) -> Iterator[RedisServer]:
    with contextlib.closing(RedisServer(tmp_path, "--maxmemory", "400mb")) as server:
        yield server


@pytest.fixture
def theirs(redis: RedisServer) -> Iterator[RespConnection]:
    with redis.connect() as connection:
        yield connection


def copy(url: str, target: Server, *flags: str) -> Done:
    done: Done = finish(start("import", "--url", url_of(target), "--from", url, "--json", *flags))
    return done


@pytest.mark.slow
@pytest.mark.parametrize(("page_size", "user"), [(64, ""), (1900, "reader:word@")])
def test_every_type_and_size_is_copied(
    redis: RedisServer, theirs: RespConnection, start_server: Start, page_size: int, user: str
) -> None:
    """The reader may run neither WATCH nor MULTI."""
    assert theirs("ACL", "SETUSER", "reader", "on", ">word", "~*", "+@read", "+select") == "OK"
    sizes = {b"%b\xff%d" % (kind.encode(), count): (kind, count) for kind in TYPES for count in (7, 300, 5000)}
    for name, (kind, count) in sizes.items():
        fill(theirs, name, kind, count)
    theirs("PEXPIRE", b"zset\xff5000", 3_600_000)
    target = start_server(*OPTIONS, "--page-size", page_size)
    url = redis.url.replace("//", f"//{user}")
    with RespConnection(target.redis_address) as ours:
        assert (copy(url, target, "--dry-run").json()["imported"], ours("DBSIZE")) == (len(sizes), 0)
        ours("RPUSH", b"list\xff5000", "replaced")
        done = copy(url, target)
        assert (done.code, done.json()["imported"]) == (0, len(sizes)), done
        for name in sizes:
            assert content(ours, name) == content(theirs, name), name
            assert -2 <= ours("PEXPIRETIME", name) - theirs("PEXPIRETIME", name) < 60_000, name


@pytest.mark.slow
def test_one_member_that_is_too_large_leaves_the_whole_key_out(
    redis: RedisServer, theirs: RespConnection, start_server: Start
) -> None:
    fill(theirs, "q", "list", 5000)
    theirs("RPUSH", "q", b"v" * 70_000)
    target = start_server(*OPTIONS)
    done = copy(redis.url, target, "--allow-incomplete")
    assert (done.code, done.json()["left_out_keys"]) == (3, [{"key": "q", "database": 0, "reason": "too large"}]), done
    with RespConnection(target.redis_address) as ours:
        assert ours("DBSIZE") == 0


@pytest.mark.slow
@pytest.mark.parametrize(("changes", "flags"), [(1, ()), (1000, ()), (1000, ("--allow-incomplete",))])
def test_a_list_that_changes_is_read_again_or_named(
    redis: RedisServer, theirs: RespConnection, fake_server: Any, changes: int, flags: tuple[str, ...]
) -> None:
    """The target rotates the list while it takes a part, so the length stays the same."""
    fill(theirs, "q", "list", 5000)
    uploads: dict[bytes, bytes] = {}
    completed: list[bytes] = []
    rotations = iter(range(changes))

    def answer(request: bytes) -> bytes:
        head, _, part = request.partition(b"\r\n\r\n")
        if upload := re.search(rb"upload=([^&]+)", head):
            uploads[upload[1]] = uploads.get(upload[1], b"") + part
            completed.extend([uploads[upload[1]]] if b"&last" in head else [])
            if next(rotations, None) is not None:
                theirs("LMOVE", "q", "q", "LEFT", "RIGHT")
        body = b'{"value_max_bytes":65536,"scopes":[{"prefix":"","permissions":["write"]}]}'
        return b"HTTP/1.1 200 OK\r\nArmazem-Version: 1\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)

    done = copy(redis.url, fake_server(answer), *flags)

    assert len(uploads) == min(changes + 1, 3)
    if changes == 1:
        assert (done.code, completed) == (0, [b"".join(b"\x64" + one for one in theirs("LRANGE", "q", 0, -1))])
    elif flags:
        assert (done.code, len(completed), "'q' changed while it was copied" in done.err) == (0, 1, True), done
    else:
        assert (done.code, completed, done.json()["left_out"]) == (3, [], {"keeps changing": 1}), done


def peak_kib(*args: object) -> int:
    process = start(*args)
    peaks = [0]

    def has_ended() -> bool:
        status = Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
        peaks.extend(map(int, re.findall(r"VmHWM:\s*(\d+)", status)))
        return process.poll() is not None

    until(has_ended, 240, "the end of the command")
    done = finish(process)
    assert done.code == 0, done
    return max(peaks)


@pytest.mark.slow
def test_memory_does_not_grow_with_a_collection(
    redis: RedisServer, theirs: RespConnection, start_server: Start, tmp_path: Path
) -> None:
    """The list goes from Redis to a server, to a file, and back under another name."""
    megabytes = 40 if SLOW else 120
    for i in range(megabytes):
        theirs("RPUSH", "q", *(b"%05d" % (10 * i + j) * 20_000 for j in range(10)))
    target = start_server("--redis-port", "0")
    url, file = url_of(target), tmp_path / "export.ndjson"
    peaks = [
        peak_kib("import", "--url", url, "--from", redis.url),
        peak_kib("export", "--url", url, "--to", file),
        peak_kib("import", "--url", url, file, "--prefix", "copy/"),
    ]
    with RespConnection(target.redis_address) as ours:
        assert ours("LLEN", "copy/q") == 10 * megabytes
        for index in (0, 200, 350, -1):
            assert ours("LINDEX", "copy/q", index) == theirs("LINDEX", "q", index)
    if not SLOW:  # A sanitizer keeps freed memory.
        assert max(peaks) < 100 * 1024, peaks
