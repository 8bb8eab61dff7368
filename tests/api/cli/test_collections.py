"""Hashes and sets in the commands of the client."""

import contextlib
import json

import pytest

from support.commands import finish, url_of
from support.resp import RespConnection
from support.server import Server
from support.wait import until

HASH_TYPE = "application/vnd.armazem.hash"
AWKWARD = "".join(map(chr, range(32))) + '"\\/\x7f é\u2028😀'


@pytest.fixture(scope="module")
def server():
    with contextlib.closing(Server("--redis-port", "0")) as own:
        yield own.start()


@pytest.fixture
def redis(server):
    with RespConnection(server.redis_address) as connection:
        yield connection


def test_a_hash_is_an_object_and_a_set_an_array(ask, redis, key):
    redis("HSET", f"{key}/h", "name", "Rui", "photo", b"\xff\x00")
    redis("SADD", f"{key}/s", "b", "a")
    shown = [{"name": "Rui", "photo": {"base64": "/wA="}}, ["a", "b"]]
    assert [ask("get", f"{key}/{name}").json() for name in "hs"] == shown
    assert [ask("get", f"{key}/{name}", "--json").json()["value"] for name in "hs"] == shown
    listed = ask("list", key, "--json", "--values").out.splitlines()
    assert [json.loads(line)["value"] for line in listed] == shown


def test_watch_shows_a_hash_as_an_object(server, begin, redis, key):
    watch = begin("watch", "--url", url_of(server), "--key", key, "--json", "--count", 1)

    def has_seen_a_write():
        redis("HINCRBY", key, "n", 1)
        return watch.poll() is not None

    until(has_seen_a_write, 60, "an event")
    assert list(finish(watch).json()["value"]) == ["n"]


def test_raw_bytes_can_be_put_back(ask, redis, key):
    redis("HSET", key, "a", "1")
    stored = ask("get", key, "--raw").out
    assert stored == b"\x01a\x011"
    assert ask("put", f"{key}/copy", "-", "--content-type", HASH_TYPE, given=stored).code == 0
    assert redis("HGETALL", f"{key}/copy") == [b"a", b"1"]


def test_what_json_cannot_show_is_printed_as_stored_with_the_reason(ask, redis, key):
    redis("HSET", key, b"\xff", "1")
    done = ask("get", key)
    assert (done.code, done.out, b"not UTF-8" in done.err) == (0, b"\x01\xff\x011", True), done


@pytest.mark.parametrize("form", ["armazem", "json", "csv", "list"])
def test_export_and_import_keep_them_whole(ask, redis, key, form):
    hashes = {
        "plain": (b"n" * 40, b"v" * 50),  # even its lengths are letters
        "awkward": (AWKWARD.encode(), AWKWARD.encode(), b"", b"", b"base64", b"\xac\xed\x00"),
        "binary-name": (b"\xff", b"1"),
    }
    for name, fields in hashes.items():
        redis("HSET", f"{key}/{name}", *fields)
    redis("SADD", f"{key}/set", b"\xff", "", "b", AWKWARD)
    redis("PEXPIRE", f"{key}/set", 3_600_000)
    words = ("list", key, "--json", "--values") if form == "list" else ("export", "--prefix", key, "--format", form)

    done = ask("import", "--prefix", "copy/", *(["--format", "jsonl"] if form == "list" else []), given=ask(*words).out)

    assert done.code == 0, done
    for command, name in [*(("HGETALL", name) for name in hashes), ("SMEMBERS", "set"), ("PEXPIRETIME", "set")]:
        assert redis(command, f"copy/{key}/{name}") == redis(command, f"{key}/{name}"), name


@pytest.mark.slow
def test_a_hash_can_be_edited_in_an_export_for_people(ask, redis, key):
    redis("HSET", key, "b", "1")
    (entry,) = ask("export", "--prefix", key, "--format", "json").json()
    assert entry["value"] == {"b": "1"}
    for wrong in ({}, {"a": None}, ["a"], {"a": {"base64": "?"}}):
        done = ask("import", given=json.dumps([{**entry, "value": wrong}]).encode())
        assert (done.code, b"a hash is an object" in done.err) == (3, True), done
    assert ask("import", given=json.dumps([{**entry, "value": {"b": "2", "a": "3"}}]).encode()).code == 0
    assert redis("HGETALL", key) == [b"a", b"3", b"b", b"2"]
