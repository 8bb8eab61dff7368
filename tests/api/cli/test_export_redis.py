"""armazem export --to redis://…, into a real Redis."""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.certificate import Certificate
from support.commands import Done, finish, start, url_of
from support.redis_content import content_of
from support.redis_server import RedisServer
from support.resp import Error, RespConnection
from support.server import Server
from support.streams import fill_stream
from support.wait import until


class Move:
    def __init__(self, server: Server, folder: Path, stack: contextlib.ExitStack) -> None:
        self.server, self.folder, self.stack = server, folder, stack
        self.ours = stack.enter_context(RespConnection(server.redis_address))

    def to(self, *options: object, certificate: Certificate | None = None) -> RespConnection:
        self.redis = RedisServer(self.folder, *options, certificate=certificate)
        self.stack.callback(self.redis.close)
        return self.stack.enter_context(self.redis.connect())

    def fill(self, *commands: tuple[object, ...]) -> None:
        assert [answer for answer in self.ours.pipeline(commands) if isinstance(answer, Error)] == []

    def fill_list(self, name: str, megabytes: int) -> None:
        for _ in range(megabytes):
            self.fill(("RPUSH", name, *[b"v" * 10_000] * 100))

    def export(self, *options: object, url: str = "") -> Done:
        return finish(start("export", "--url", url_of(self.server), "--to", url or self.redis.url, *options))


@pytest.fixture
def move(start_server, tmp_path: Path) -> Iterator[Move]:
    with contextlib.ExitStack() as stack:
        yield Move(start_server("--redis-port", "0"), tmp_path, stack)


@pytest.mark.parametrize("count", [6, 12_000], ids=["flat", "in parts"])
def test_every_type_arrives_with_its_expiry_and_database(move: Move, count: int) -> None:
    theirs, expiry = move.to(), int(time.time() * 1000) + 3_600_123
    move.fill(("SET", "", ""), ("SET", b"\xff\0", b"\0\xfe"), ("INCR", "n"), ("PFADD", "seen", "a"), ("SELECT", 12))
    move.fill(("ZADD", "scores", "-inf", "a", "inf", "b", "1e-300", "c", 2**53 - 1, "d"))
    move.fill(("XGROUP", "CREATE", "empty", "first", "$", "MKSTREAM"), ("XADD", "trimmed", "MAXLEN", 0, 7, "a", 1))
    for first in range(0, count, 500):
        names = [b"\xff%0100d" % number for number in range(first, min(count, first + 500))]
        pairs = [word for at, name in enumerate(names) for word in (repr((first + at) / 3), name)]
        move.fill(("RPUSH", "list", *names), ("SADD", "set", *names), ("HSET", "hash", *pairs), ("ZADD", "z", *pairs))
    fill_stream(move.ours, "stream", count)
    move.fill(("PEXPIREAT", "list", expiry))

    done = move.export("--json")

    assert (done.code, done.json()) == (0, {"exported": 12, "expired": 0, "left_out": 0}), done
    assert "'stream' in database 12: pending ids that were dropped" in done.err
    move.fill(("XACK", "stream", "workers", 1))
    assert content_of(move.redis.address) == content_of(move.server.redis_address)
    assert theirs.pipeline([("SELECT", 12), ("PEXPIRETIME", "list")]) == ["OK", expiry]


def test_it_overwrites_only_when_asked(move: Move) -> None:
    theirs = move.to()
    move.fill(("RPUSH", "jobs", "ours"), ("SET", "new", 1))
    theirs.pipeline([("RPUSH", "jobs", "theirs"), ("EXPIRE", "jobs", 3600)])
    done = move.export()
    assert done.code == 3 and "left out 'jobs' in database 0: it exists already; --overwrite" in done.err, done
    assert content_of(move.redis.address) == {(0, b"jobs"): ([b"theirs"], True), (0, b"new"): (b"1", False)}
    assert move.export("--overwrite").code == 0
    assert content_of(move.redis.address) == content_of(move.server.redis_address)


def test_each_key_that_is_left_out_is_named(move: Move) -> None:
    theirs = move.to("--databases", 2, "--rename-command", "XSETID", "")
    move.fill(("SET", "fits", 1), ("SET", "n" * 2000, 1), ("XADD", "s", 1, "a", 1), ("SELECT", 5), ("SET", "high\n", 1))
    done = move.export()
    assert done.code == 3, done
    for words in "too long to be stored", "'s' in database 0: ERR unknown", "'high\\x0a' in database 5: ERR DB index":
        assert words in done.err
    assert theirs("KEYS", "*") == [b"fits"]


@pytest.mark.parametrize(("database", "prefix", "names"), [(0, "", [b"a"]), (1, "b", [b"b"])])
def test_one_database(move: Move, database: int, prefix: str, names: list[bytes]) -> None:
    move.to()
    move.fill(("SET", "a", 1), ("SELECT", 1), ("MSET", "b", 1, "c", 1), ("SELECT", 10), ("SET", "b", 1))
    assert move.export("--prefix", prefix, url=f"{move.redis.url}/{database}").code == 0
    assert list(content_of(move.redis.address)) == [(database, name) for name in names]


def test_a_full_redis_gets_no_half_list(move: Move) -> None:
    theirs = move.to("--maxmemory", "4mb")
    move.fill(("SET", "a", 1), ("SET", "z", 1))
    move.fill_list("jobs", 8)
    done = move.export()
    assert done.code == 3 and "OOM" in done.err and "1 keys were copied, and none after 'jobs'" in done.err, done
    assert theirs("KEYS", "*") == [b"a"]


def test_eviction_is_a_failure(move: Move) -> None:
    move.to("--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")
    for number in range(80):
        move.fill(("SET", number, b"v" * 100_000))
    done = move.export()
    assert done.code == 3 and "has evicted" in done.err, done


def test_a_target_that_could_hide_evictions_is_refused(move: Move) -> None:
    theirs = move.to()
    assert theirs("ACL", "SETUSER", "default", "-info") == "OK"
    move.fill(("SET", "a", 1))
    done = move.export()
    assert (done.code, "refuses INFO" in done.err, theirs("DBSIZE")) == (3, True, 0), done


def test_password_and_tls(move: Move, tmp_path: Path) -> None:
    certificate = Certificate(tmp_path).make()
    theirs = move.to("--requirepass", "s3 cret", certificate=certificate)
    move.fill(("SET", "a", 1))
    done = move.export()
    assert done.code == 3 and "--to-password-file" in done.err and "0 keys were copied" in done.err, done
    done = move.export(url=move.redis.url.replace("//", "//:mistaken@"))
    assert done.code == 3 and "password is wrong" in done.err and "mistaken" not in done.err, done
    (tmp_path / "password").write_bytes(b"\xef\xbb\xbfs3 cret\r\n")
    options = "--to-password-file", tmp_path / "password", "--to-ca-file", certificate.file
    assert move.export(*options, url=f"rediss://127.0.0.1:{move.redis.tls_port}").code == 0
    assert theirs.pipeline([("AUTH", "s3 cret"), ("GET", "a")]) == ["OK", b"1"]


def test_a_redis_that_breaks_off(move: Move) -> None:
    theirs = move.to("--client-query-buffer-limit", "1mb")  # It closes the connection at the large value.
    move.fill(("SET", "a", 1), ("SELECT", 1), ("SET", "large", b"v" * (1 << 20)))
    done = move.export()
    assert done.code == 4 and "1 keys were copied" in done.err and "left out 'large'" in done.err, done
    assert theirs("KEYS", "*") == [b"a"]


def test_a_silent_redis(move: Move) -> None:
    move.to()("CLIENT", "PAUSE", 600_000, "WRITE")
    move.fill(("SET", "a", 1))
    done = move.export("--timeout", "1s")
    assert done.code == 4 and "no answer in time" in done.err and "0 keys were copied" in done.err, done


@pytest.mark.slow
def test_memory_does_not_grow_with_a_list(move: Move, begin) -> None:
    theirs, peaks = move.to(), []
    move.fill_list("jobs", 120)
    process = begin("export", "--url", url_of(move.server), "--to", move.redis.url)

    def has_ended() -> bool:
        lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
        peaks.extend(int(line.split()[1]) for line in lines if line.startswith("VmHWM"))
        return process.poll() is not None

    until(has_ended, 300, "the end of the export")
    assert (process.returncode, theirs("LLEN", "jobs")) == (0, 12_000)
    assert max(peaks) < 60 << 10


@pytest.mark.parametrize(
    "options", [["--overwrite"], ["--to", "redis://127.0.0.1:1", "--resume"], ["--to", "redis:/x"]]
)
def test_flags_that_do_not_fit(ask, options: list[str]) -> None:
    assert ask("export", *options).code == 2
