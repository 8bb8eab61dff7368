"""On one server, a flush is one write. Whatever meets its records before they are deleted finds them gone."""

import contextlib
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.api_keys import create
from support.commands import url_of
from support.doctor import doctor
from support.metrics import fetch_metrics
from support.resp import NULL, NULL_ARRAY, encode
from support.resp_checks import REDIS_PORT, assert_error, fill, signed_in
from support.server import run_to_exit
from support.slow_disk import slow_syncs
from support.wait import until
from support.watching import EventStream

FILLERS = [f"filler:{number:06}" for number in range(150_000)]


def flushed_ranges(server):
    return fetch_metrics(server.address).value("armazem_store_flushed_ranges")


def until_buried(server):
    until(lambda: flushed_ranges(server) == 0, 120, "the deletion of the flushed records")


@pytest.fixture
def filled(start_server, connect_redis):
    """The fillers come before all other keys of a test, which therefore stay hidden for a while."""
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    fill(connect_redis(server), FILLERS)
    return server


@contextlib.contextmanager
def while_hidden(server, redis):
    with slow_syncs(server, 500):
        assert redis("FLUSHDB") == "OK"
        yield
        assert flushed_ranges(server) > 0


@pytest.mark.slow
def test_it_finishes_without_its_client_and_spares_later_writes(filled, connect_redis):
    """The second SADD would change nothing in the old set."""
    redis = connect_redis(filled)
    assert redis("SADD", "tags", "a", "old") == 2
    with slow_syncs(filled, 2000), socket.create_connection(filled.redis_address, 1.2) as impatient:
        impatient.sendall(encode("FLUSHALL"))
        with pytest.raises(TimeoutError):
            impatient.recv(1)
    assert redis.pipeline([("SADD", "tags", "a"), ("SET", "session", 2)]) == [1, "OK"]
    until_buried(filled)
    assert redis.pipeline([("DBSIZE",), ("GET", "session"), ("SMEMBERS", "tags")]) == [2, b"2", [b"a"]]


@pytest.mark.slow
def test_reads_and_writes_find_hidden_keys_gone(filled, connect_redis, make_client):
    redis, watching, http = connect_redis(filled), connect_redis(filled), make_client(filled)
    fill(redis, ["number", "read", "set", "web"])
    redis.pipeline([("RPUSH", name, *range(20_000)) for name in ("list", "untouched")])
    watching("WATCH", "read")
    assert redis("DBSIZE") == len(FILLERS) + 6  # A first count would take turns with the slow deletion.
    with while_hidden(filled, redis):
        assert redis.pipeline([("GET", "read"), ("LLEN", "list"), ("DBSIZE",), ("RANDOMKEY",)]) == [NULL, 0, 0, NULL]
        assert http.get("read").status == 404
        assert http.put("web", b"new", {"If-None-Match": "*"}).status == 201
        writes = [("INCR", "number"), ("RPUSH", "list", "new"), ("SET", "set", 2), ("DEL", "read")]
        assert redis.pipeline(writes) == [1, 1, "OK", 0]
        assert watching.pipeline([("MULTI",), ("EXEC",)])[1] == NULL_ARRAY
        watching("WATCH", "untouched")
    until_buried(filled)
    assert watching.pipeline([("MULTI",), ("EXEC",)])[1] == []
    assert redis("KEYS", "*") == [b"list", b"number", b"set", b"web"]
    assert doctor("--data", filled.data).text("ok store collections")


@pytest.mark.slow
def test_a_kill_and_a_backup_keep_the_flush_and_what_follows_it(filled, start_server, connect_redis, tmp_path):
    redis = connect_redis(filled)
    with slow_syncs(filled, 500):
        writes = [("FLUSHDB",), ("SET", "middle", 1), ("FLUSHDB",), ("SET", "last", 2)]
        assert redis.pipeline(writes) == ["OK"] * 4
        assert run_to_exit("backup", "--data", filled.data, "--to", tmp_path / "copy", seconds=120)[0] == 0
        assert flushed_ranges(filled) > 0
        filled.kill()
    for server in filled.restart(), start_server(*REDIS_PORT, data=tmp_path / "copy"):
        assert connect_redis(server)("KEYS", "*") == [b"last"]
        until_buried(server)
        assert connect_redis(server)("KEYS", "*") == [b"last"]


@pytest.mark.slow
def test_an_import_restores_other_keys_but_not_the_flushed_ones(filled, start_server, connect_redis, tmp_path):
    source, redis = start_server(*REDIS_PORT), connect_redis(filled)
    fill(connect_redis(source), ["here too", "only there"])
    (tmp_path / "export").write_text(run_to_exit("export", "--quiet", "--url", url_of(source))[1])
    fill(redis, ["here too"])
    with while_hidden(filled, redis):
        run_to_exit("import", "--url", url_of(filled), tmp_path / "export")
    until_buried(filled)
    assert redis("KEYS", "*") == [b"only there"]


@pytest.mark.slow
def test_a_watch_gets_each_delete_once_and_before_the_next_write(filled, connect_redis):
    redis = connect_redis(filled)
    fill(redis, ["watched/again", "watched/gone"])
    with contextlib.closing(EventStream(filled.address, "prefix=watched/")) as watch:
        with while_hidden(filled, redis):
            redis.pipeline([("FLUSHDB",), ("EXISTS", "watched/again"), ("APPEND", "watched/again", 2)])
        until_buried(filled)
        fill(redis, ["watched/end"])
        events = [(event.kind, event.data["key"].removeprefix("watched/")) for event in map(watch.next, [60] * 4)]
    assert events == [("delete", "again"), ("put", "again"), ("delete", "gone"), ("put", "end")]


@pytest.mark.slow
def test_no_reader_sees_a_part_of_it(filled, connect_redis):
    reader, redis = connect_redis(filled), connect_redis(filled)
    with ThreadPoolExecutor() as pool:
        flushing = pool.submit(lambda: (redis("FLUSHDB"), until_buried(filled)))
        while not flushing.done():
            assert reader("EXISTS", FILLERS[0], FILLERS[-1]) in (0, 2)
            assert reader("DBSIZE") in (0, len(FILLERS))
        flushing.result()
    # This key lies behind more deleted records than one slice may pass.
    assert redis.pipeline([("SET", "last", 1), ("FLUSHDB",)]) == ["OK", "OK"]
    until_buried(filled)
    assert redis("DBSIZE") == 0


def test_the_guard_refuses_only_while_database_0_has_keys(start_server, connect_redis):
    redis = connect_redis(start_server(*REDIS_PORT))
    assert redis("FLUSHDB") == "OK"
    for flush in ("FLUSHALL",), ("EVAL", "return redis.call('flushall')", 0):
        assert redis.pipeline([("SELECT", 1), ("SET", "a", 1), flush, ("DBSIZE",)]) == ["OK", "OK", "OK", 0]
        redis.pipeline([("SET", "a", 1), ("SELECT", 0), ("SET", "kept", 1)])
        assert_error(redis(*flush), "ERR database 0", "--redis-allow-flush")
        assert redis.pipeline([("DEL", "kept"), ("SELECT", 1), ("DBSIZE",)]) == [1, "OK", 1]


def test_a_very_long_prefix_spares_its_neighbours(start_server, connect_redis, tmp_path):
    long = "p" * 300
    whole, part = (
        create(tmp_path / "keys", "--allow", "read,write,delete", *more) for more in ((), ("--prefix", f"{long}/a"))
    )
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    everything, mine = (signed_in(connect_redis(server), one) for one in (whole, part))
    for commands in [("FLUSHDB",)], [("MULTI",), ("FLUSHALL",), ("EXEC",)]:
        fill(everything, [f"{long}/a", f"{long}/b"])
        mine.pipeline(commands)
        assert everything("KEYS", "*") == [f"{long}/b".encode()]


@pytest.mark.parametrize("length", [236, 941, 1020])
def test_the_flush_of_a_very_long_prefix_is_one_write(start_server, connect_redis, tmp_path, length):
    long = "p" * length
    whole, part = (
        create(tmp_path / "keys", "--allow", "read,write,delete", *more) for more in ((), ("--prefix", long))
    )
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys")
    redis, impatient = signed_in(connect_redis(server), whole), signed_in(connect_redis(server), part)
    fill(redis, [long[:-1] + "q", *(f"{long}{number}" for number in range(5000))])
    with slow_syncs(server, 60_000) as has_begun:
        impatient.send(encode("FLUSHDB"))
        until(has_begun, 30, "the flush")
        assert not select.select([impatient.socket], [], [], 1.2)[0]
        impatient.close()
    assert redis("SET", f"{long}4999", "newer") == "OK"
    assert redis("KEYS", "*") == [f"{long}4999".encode(), long[:-1].encode() + b"q"]
