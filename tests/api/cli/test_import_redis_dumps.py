"""An RDB file is imported. Other files of Redis and its tools are refused or get a warning, which says how to do it."""

import contextlib
import gzip
import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support.imports import Folder
from support.redis_server import RedisServer
from support.resp import RespConnection, encode
from support.server import Server
from support.streams import fill_stream
from support.wait import SCALE

FROM_SERVER = "armazem import --from redis://"
STRING = {"db": 0, "key": "s", "ttl": 900, "type": "string", "value": "x"}
HASH = {"db": 1, "key": "h", "ttl": 900, "type": "hash", "value": {"a": "1"}}


def lines(*records: object) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


DUMPS = {
    "lines": lines(HASH, HASH | {"key": "i"}),
    "one-line": lines(HASH),
    "after-many-strings": lines(*[STRING] * 10_000, HASH | {"db": 0}),
    "array": json.dumps([STRING, HASH], indent=1),
    "string-in-another-database": lines(STRING, STRING | {"db": 3}),
    "no-expiry-as-minus-one": lines(STRING | {"ttl": -1}),
    "members-named-by-type": json.dumps([{"db": 0, "key": "z", "size": 57, "type": "zset", "entries": []}]),
    "object-with-a-type-of-a-module": json.dumps(
        {"l": {"type": "list", "value": ["a"]}, "t": {"type": "TSDB-TYPE", "value": 1}}
    ),
    "object": json.dumps({"s": {"type": "string", "value": "x"}, "h": {"type": "hash", "db": 0, "value": {"a": "1"}}}),
    "object-with-a-large-key": json.dumps({"l": {"type": "list", "ttl": -1, "value": ["x" * 100] * 10_000}}),
    "table": "db,key,type,value\n0,s,string,x\n0,h,HASH,{}\n",
    "table-with-a-sorted-set": "key,type,value\nz,zset,a|1\n",
}
POSSIBLE_DUMPS = {
    "type-in-capitals": lines(*[{"key": "l", "type": "LIST", "value": ["a"]}] * 2),
    "object": json.dumps({"s": {"type": "string", "value": "x"}, "h": {"type": "hash", "value": {"a": "1"}}}),
    "object-with-a-large-key": json.dumps({"l": {"type": "list", "ttl": 5, "value": ["x" * 100] * 10_000}}),
    "table": "key,type,value\ns,string,x\nh,hash,{}\n",
    "table-with-members-as-text": "key,type,ttl,value\nl,list,60,a|b\n",
    "table-with-databases": "Database;Key;Value\n0;a;x\n2;a;y\n",
}
COMMANDS = {
    "protocol": encode("SELECT", 1) + encode("HSET", "h", "a", "1,2"),
    "typed": b'SELECT 1\nHSET h a "1,2"\nHSET h a "1,2"\n',
}


@pytest.fixture
def folder(server: Server, key: str, tmp_path: Path) -> Folder:
    return Folder(server, f"{key}/", tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("dump", DUMPS)
def test_a_dump_with_types_is_refused_as_a_whole(folder: Folder, dump: str) -> None:
    for arguments in [], ["--dry-run"]:
        done = folder.take(DUMPS[dump], *arguments)
        assert done.code == 6 and "dump of Redis" in done.err and FROM_SERVER in done.err, done
    assert folder.values() == {}


@pytest.mark.parametrize("dump", POSSIBLE_DUMPS)
def test_what_may_be_a_dump_needs_a_flag(folder: Folder, dump: str) -> None:
    for arguments in ["--dry-run"], []:
        done = folder.take(POSSIBLE_DUMPS[dump], *arguments)
        assert done.code == 6 and ("--format json" if dump.startswith("object") else "--allow-incomplete") in done.err
    assert folder.values() == {}


@pytest.mark.slow
def test_what_only_looks_like_one_is_imported(folder: Folder) -> None:
    for text in (
        lines(STRING),
        lines(*[{"key": "a", "value": "x", "type": "colour", "db": "shop"}] * 2),
        "key,value,type\nc,x,string\n",
        "key,value\nset up,x\nset down,x\n",
    ):
        done = folder.take(text, "--allow-incomplete")
        assert done.code == 0 and "dump of Redis" not in done.err, done
    assert folder.take(DUMPS["object"], "--format", "json").code == 0
    assert folder.values().keys() == {"s", "a", "c", "set up", "set down", "h"}


# A case has the file, its name, the options, and what arrives.
LOOKALIKES: dict[str, tuple[str, str, list[str], dict[str, str]]] = {
    "table-of-settings": ('key,type,value\na,list,"x,y"\nb,hash,9f86\n', "file", [], {"a": "x,y", "b": "9f86"}),
    "lines-of-settings": (lines(*[{"key": "a", "type": "set", "value": "x y"}] * 2), "file", [], {"a": "x y"}),
    "object-of-settings": (
        '{"a":{"type":"string","value":"x"},"b":{"type":"number","value":3}}',
        "file",
        ["--format", "json"],
        {"a": '{"type":"string","value":"x"}', "b": '{"type":"number","value":3}'},
    ),
    "a-setting-before": (
        '{"n":1,"a":{"type":"zset","value":2}}',
        "file",
        ["--format", "json"],
        {"n": "1", "a": '{"type":"zset","value":2}'},
    ),
    "a-setting-after": (
        '{"a":{"type":"string","value":"x","db":0},"n":1}',
        "file",
        ["--format", "json"],
        {"a": '{"type":"string","value":"x","db":0}', "n": "1"},
    ),
    "database-0-with-two-digits": ("key,value,type,db\nhost,x,string,00\n", "file", [], {"host": "x"}),
    "decibels": ("key,value,dB\na,x,60\n", "file", [], {"a": "x"}),
    "capitals-in-a-table": ("key,value\nSET A,1\nDEL MAR,2\n", "file.csv", [], {"SET A": "1", "DEL MAR": "2"}),
    "capitals-with-a-format": ("key,value\nSELECT 1,x\n", "file", ["--format", "csv"], {"SELECT 1": "x"}),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", LOOKALIKES)
def test_a_word_of_redis_alone_makes_no_dump(folder: Folder, case: str) -> None:
    text, name, options, expected = LOOKALIKES[case]
    done = folder.take(text, "--allow-incomplete", *options, name=name)
    assert done.code == 0, done
    assert folder.values() == expected


@pytest.fixture
def saved(tmp_path: Path) -> bytes:
    """It is an RDB file. Its list and its stream are read in several parts."""
    with contextlib.closing(RedisServer(tmp_path)) as redis, redis.connect() as theirs:
        theirs.pipeline([("SET", "s", b"ol\xe1\r\n", "EX", 9999), ("RPUSH", "l", *[b"x" * 1000] * 600)])
        fill_stream(theirs, "x", 3000)
        assert theirs.pipeline([("SELECT", 1), ("HSET", "h", "a", "1"), ("SAVE",)]) == ["OK", 1, "OK"]
    return (tmp_path / "dump.rdb").read_bytes()


def test_an_rdb_file_keeps_types_and_databases(
    saved: bytes, start_server: Callable[..., Server], tmp_path: Path
) -> None:
    target = start_server("--redis-port", "0")
    done = Folder(target, "old:", tmp_path).take(gzip.compress(saved), name="dump.gz")
    assert done.code == 0, done
    with (
        contextlib.closing(RedisServer(tmp_path, "--dbfilename", "dump.rdb")) as redis,
        redis.connect() as theirs,
        RespConnection(target.redis_address) as ours,
    ):
        for name, key, *rest in map(
            str.split, ["GET s", "PEXPIRETIME s", "LRANGE l 0 -1", "XRANGE x - +", "XPENDING x workers"]
        ):
            assert ours(name, f"old:{key}", *rest) == theirs(name, key, *rest)
        assert ours.pipeline([("SELECT", 1), ("HGET", "old:h", "a")]) == ["OK", b"1"]


def test_nothing_comes_of_an_rdb_file_that_is_not_whole(folder: Folder, saved: bytes) -> None:
    with_function = saved[:-9] + b"\xf5\x01f\xff" + bytes(8)
    for done, words in (
        (folder.take(saved[:-1], "--allow-incomplete"), "ends too early"),
        (folder.take(saved + encode("DEL", "s")), "append-only"),
        (folder.take(saved, name="appendonly.aof.1.base.rdb"), "append-only"),
        (folder.take(saved, "--format", "env"), "an RDB file"),
        (folder.take(with_function), "functions"),
    ):
        assert done.code == 6 and words in done.err, done
    assert not folder.values()
    done = folder.take(with_function, "--allow-incomplete")
    assert done.code == 0 and "functions" in done.err and "imported 4 keys" in done.err, done


@pytest.mark.slow
@pytest.mark.parametrize("form", COMMANDS)
def test_commands_come_in_the_way_that_their_error_names(
    start_server: Callable[..., Server], tmp_path: Path, form: str
) -> None:
    target = start_server("--redis-port", "0")
    done = Folder(target, "old:", tmp_path).take(COMMANDS[form])
    assert done.code == 6 and "redis-cli -p PORT --pipe" in done.err, done
    pipe = ["redis-cli", "-p", str(target.redis_address[1]), "--pipe"]
    subprocess.run(pipe, input=COMMANDS[form], capture_output=True, check=True, timeout=60 * SCALE)
    with RespConnection(target.redis_address) as ours:
        assert ours.pipeline([("DBSIZE",), ("SELECT", 1), ("HGET", "h", "a")]) == [0, "OK", b"1,2"]
