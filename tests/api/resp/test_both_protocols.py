"""What one protocol writes, the other reads; and so do watches, the command line, exports and backups."""

import contextlib
import json
from pathlib import Path
from random import Random
from typing import Any
from urllib.parse import quote

import pytest

from support.client import Client
from support.commands import finish, start, url_of
from support.metrics import fetch_metrics
from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, fill, scan_pages
from support.server import Server, run_to_exit
from support.wait import until
from support.watching import EventStream

HASH, SET = ({"Content-Type": f"application/vnd.armazem.{shape}"} for shape in ("hash", "set"))
DATABASE_MARK = "\U0010ff00"
ODD_NAMES = [b"", b"\0", b"\x01", b"\xac\xed\0\x05", b"\xff", b"\xc3", "é".encode(), "\U0010fe00".encode()]
ODD_NAMES += ["\U0010fe01".encode(), f"{DATABASE_MARK}db1/a".encode(), b"x" * 1024, b"\0" * 200]


def listed(client: Client, prefix: str = "") -> list[str]:
    page = client.request("GET", f"/store?keys_only=true&limit=1000&prefix={quote(prefix)}").json()
    return [item["key"] for item in page["entries"]]


def command(server: Server, name: str, *arguments: object) -> str:
    done = finish(start(name, "--url", url_of(server), *arguments))
    assert done.code == 0, done
    return done.out


def test_a_string_of_redis_is_a_value_of_http(redis: RespConnection, client: Client, key: str) -> None:
    assert redis("SET", key, "olá") == "OK"
    assert client.request("GET", f"/store/{key}?raw").body == "olá".encode()


def test_a_value_of_http_is_a_string_of_redis(redis: RespConnection, client: Client, key: str) -> None:
    assert client.request("PUT", f"/store/{key}", {}, b"41").status == 201
    assert redis("INCR", key) == 42


def test_json_that_redis_has_appended_to_is_text(redis: RespConnection, client: Client, key: str) -> None:
    assert client.put_json(key, {"a": 1}, ttl=1000).status == 201
    assert redis("APPEND", key, '"') == 8
    assert client.get(key).json()["value"] == '{"a":1}"'
    assert 0 < redis("TTL", key) <= 1000


def test_an_edit_that_breaks_or_mends_a_character_changes_the_form(
    redis: RespConnection, client: Client, key: str, seeded: Random
) -> None:
    text = "aé€😀".encode() * 2
    for _ in range(150):
        at = seeded.randrange(len(text) + 3)
        part = seeded.choice([b"x", b"xyz", "é".encode(), "€".encode(), b"\x80", b"\xc3", text[at : at + 2] or b"x"])
        bit = 8 * at + seeded.randrange(8)
        edits = [("SETRANGE", at, part), ("APPEND", part), ("SETBIT", bit, 1), ("BITFIELD", "INCRBY", "u4", bit, 1)]
        name, *arguments = seeded.choice(edits)
        stored = redis.pipeline([("SET", key, text), (name, key, *arguments), ("GET", key)])[-1]
        is_text = stored.decode(errors="ignore").encode() == stored
        assert ("value" in client.request("GET", f"/store/{quote(key)}").json()) == is_text, (name, arguments)


def test_a_write_of_http_ends_a_watch_of_redis(redis: RespConnection, client: Client, key: str) -> None:
    assert redis("WATCH", key) == "OK"
    assert client.put(key, b"http").status == 201
    assert redis.pipeline([("MULTI",), ("SET", key, "redis"), ("EXEC",), ("GET", key)])[-1] == b"http"


def test_watches_see_each_write_of_redis(server: Server, redis: RespConnection, key: str) -> None:
    with contextlib.closing(EventStream(server.address, f"prefix={key}")) as watch:
        redis.pipeline([("SET", key, "a"), ("APPEND", key, "b"), ("DEL", key), ("DEL", key)])
        assert redis("EVAL", "return redis.call('hset', KEYS[1], 'f', 'v')", 1, f"{key}-hash") == 1
        seen = [watch.next() for _ in range(4)]
    assert [(event.kind, event.data["key"], event.data.get("value")) for event in seen] == [
        ("put", key, "a"),
        ("put", key, "ab"),
        ("delete", key, None),
        ("put", f"{key}-hash", {"f": "v"}),
    ]


def test_a_hash_is_an_object_and_a_set_an_array(redis: RespConnection, client: Client, key: str) -> None:
    redis.pipeline([("HSET", key, "name", 'Zé "1"', "raw", b"\xff"), ("SADD", f"{key}-set", "b", "a")])
    shown = {key: {"name": 'Zé "1"', "raw": {"base64": "/w=="}}, f"{key}-set": ["a", "b"]}
    for name, value in shown.items():
        assert client.get(name).json()["value"] == value
    assert client.get_raw(f"{key}-set").body == b"\x01a\x01b"
    assert client.put(f"{key}-copy", b"\x01a\x01b", SET).status == 201
    assert redis("SMEMBERS", f"{key}-copy") == [b"a", b"b"]


@pytest.mark.parametrize(
    "damaged", [b"", b"\x05ab", b"\x01a", b"\x01b\x00\x01a\x00", b"\x01a\x00\x01a\x00", b"\x81\x00a\x00", b"\xff" * 20]
)
def test_damaged_bytes_are_no_collection(redis: RespConnection, client: Client, key: str, damaged: bytes) -> None:
    assert client.put(key, damaged, HASH).status == 201
    for words in (("HGETALL", key), ("HSET", key, "f", "v"), ("HDEL", key, "a")):
        assert_error(redis(*words), "WRONGTYPE", "stored through HTTP")
    assert client.get(key).status == 200
    assert client.get_raw(key).body == damaged
    assert redis("DEL", key) == 1


def test_any_bytes_are_a_name_of_their_own(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for database in (0, 1, 10):
        assert redis("SELECT", database) == "OK"
        assert redis("MGET", *ODD_NAMES) == [NULL] * len(ODD_NAMES)
        redis.pipeline([("SET", name, number) for number, name in enumerate(ODD_NAMES)])
        assert redis("MGET", *ODD_NAMES) == [b"%d" % number for number in range(len(ODD_NAMES))]
        names = redis("KEYS", "*")
        assert redis("EXISTS", *names) == len(names) == redis("DBSIZE") == len(ODD_NAMES)
        assert {name for name in ODD_NAMES if len(name) < 1000} <= set(names)


def test_long_names_stay_apart_and_keep_their_prefix(redis: RespConnection, client: Client, key: str) -> None:
    first, second = (key + "é" * 5000 + end for end in "12")
    assert redis.pipeline([("SET", first, "1"), ("SET", second, "2"), ("MGET", first, second)])[-1] == [b"1", b"2"]
    names = redis("KEYS", f"{key}*")
    assert sorted(redis("MGET", *names)) == [b"1", b"2"]
    assert [name.encode() for name in listed(client, key)] == names


def test_only_database_0_has_the_keys_of_http(redis: RespConnection, client: Client, key: str) -> None:
    assert client.put(key, b"0").status == 201
    assert redis.pipeline([("SELECT", 15), ("GET", key), ("SET", key, "15")]) == ["OK", NULL, "OK"]
    assert client.get_raw(key).body == b"0"
    assert client.get_raw(f"{DATABASE_MARK}db15/{key}").body == b"15"
    assert_error(redis("SELECT", 256), "ERR DB index is out of range")


def test_a_flush_spares_the_data_of_http(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for database in (0, 10, 1):
        assert redis("SELECT", database) == "OK"
        fill(redis, [f"{number}" for number in range(1200)])
    assert_error(redis("FLUSHALL"), "ERR database 0", "--redis-allow-flush")
    assert redis.pipeline([("FLUSHDB",), ("DBSIZE",), ("SELECT", 10), ("DBSIZE",)]) == ["OK", 0, "OK", 1200]
    assert redis("SELECT", 0) == "OK"
    assert_error(redis("FLUSHDB"), "ERR database 0", "--redis-allow-flush")
    assert redis("DBSIZE") == 1200

    server.stop()
    server.args.append("--redis-allow-flush")
    redis = connect_redis(server.restart())
    assert redis.pipeline([("FLUSHDB",), ("DBSIZE",), ("SELECT", 10), ("DBSIZE",)]) == ["OK", 0, "OK", 1200]
    assert redis.pipeline([("FLUSHALL",), ("DBSIZE",)]) == ["OK", 0]


@pytest.mark.slow
def test_scan_goes_on_while_the_disk_is_full(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    names = [b"%04d" % number for number in range(2500)]
    fill(connect_redis(server), names)
    server.stop()
    server.args += ["--store-reserve", "1024GiB"]
    redis = connect_redis(server.restart())
    assert_error(redis("SET", "a", "1"), "TRYAGAIN", "no room")
    for _ in range(2):
        assert scan_pages(redis) == [names[:1000], names[1000:2000], names[2000:]]


def test_a_cursor_outlives_its_process(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis, names = connect_redis(server), [b"%04d" % number for number in range(2500)]
    fill(redis, names)
    cursor, first = redis("SCAN", 0)
    assert 0 < int(cursor) < 2**53
    server.kill()
    redis = connect_redis(server.restart())
    assert sum(scan_pages(redis, cursor=cursor), first) == names


@pytest.mark.slow
def test_no_client_reaches_the_records_of_the_server(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    redis = connect_redis(server)
    fill(redis, [f"{number}" for number in range(1001)])
    cursor, _ = redis("SCAN", 0)
    assert redis("FLUSHALL") == "OK"
    with contextlib.closing(EventStream(server.address)) as watch, contextlib.closing(Client(server.address)) as http:
        sha = redis("SCRIPT", "LOAD", "return 1")
        assert redis("KEYS", "*") == listed(http) == []
        assert json.loads(command(server, "export").splitlines()[-1])["entries"] == 0
        for name in (b"\xffscript  " + sha, b"\xffscripts ", b"\xffcursor  " + cursor):
            assert redis.pipeline([("GET", name), ("SET", name, b"\0" * 16 + b"return 2")]) == [NULL, "OK"]
            assert watch.next().data["key"] == "\U0010feff" + name[1:].decode()
            assert http.request("GET", f"/store/{quote(name)}").status == 400
    server.kill()
    redis = connect_redis(server.restart())
    assert redis("EVALSHA", sha, 0) == 1
    assert len(redis("SCAN", cursor)) == 2


def test_exports_and_backups_keep_everything(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    def contents(server: Server) -> list[Any]:
        reads = [("HGETALL", "hash"), ("PEXPIRETIME", "hash"), ("SMEMBERS", "set"), ("MGET", *ODD_NAMES)]
        return connect_redis(server).pipeline([*reads, ("SELECT", 3), ("GET", "a")])

    source = start_server(*REDIS_PORT)
    redis = connect_redis(source)
    fill(redis, ODD_NAMES)
    redis.pipeline([("HSET", "hash", "a", "1", "b", b"\xff"), ("EXPIRE", "hash", 1000), ("SADD", "set", "x", "")])
    redis.pipeline([("SELECT", 3), ("SET", "a", "3")])
    expected = contents(source)
    assert expected[0] == [b"a", b"1", b"b", b"\xff"] and expected[2] == [b"", b"x"] and expected[-1] == b"3"

    imported = start_server(*REDIS_PORT)
    command(source, "export", "--to", tmp_path / "export")
    command(imported, "import", tmp_path / "export")
    assert contents(imported) == expected
    code, printed = run_to_exit("backup", "--data", source.data, "--to", tmp_path / "backup")
    assert code == 0, printed
    assert contents(start_server(*REDIS_PORT, data=tmp_path / "backup")) == expected


@pytest.mark.slow
def test_expired_records_of_a_cache_go_after_a_minute(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--clock-trusted-after", "0")
    writes = [("SET", "expired", "1", "PX", 1), ("SET", "deleted", "1"), ("DEL", "deleted", "absent")]
    assert connect_redis(server).pipeline([*writes, ("SET", "live", "1")]) == ["OK", "OK", 1, "OK"]
    server.stop()
    server.args += ["--test-clock-offset", "2m"]
    with contextlib.closing(Client(server.restart().address)) as http:

        def has_no_record(name: str) -> bool:
            before = fetch_metrics(server.address).value("armazem_store_get_misses_total")
            http.get(name)
            return fetch_metrics(server.address).value("armazem_store_get_misses_total") > before

        until(lambda: has_no_record("expired"), 20, "the expired key is purged")
        assert has_no_record("absent") and not has_no_record("live") and not has_no_record("deleted")
