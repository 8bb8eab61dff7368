"""A SQL store is flushed and scanned page by page."""

import contextlib
import json
import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.api_keys import create
from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, assert_error, fill, log_lines, signed_in
from support.server import Server, run_to_exit
from support.wait import until

NAMES = [f"key:{number:05}" for number in range(20_000)]
DATABASE_1 = "\U0010ff00db1/"
IN_THE_MIDDLE = """
CREATE FUNCTION hinder() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN {}; RETURN NEW; END $$;
CREATE TRIGGER hinder BEFORE UPDATE ON armazem_records FOR EACH ROW WHEN (NEW.key = 'key:10000')
  EXECUTE FUNCTION hinder()
"""
STUCK_IN_THE_MIDDLE = "CREATE TABLE stuck AS SELECT 1;" + IN_THE_MIDDLE.format(
    "WHILE EXISTS (SELECT FROM stuck) LOOP PERFORM pg_sleep(0.05); END LOOP"
)
AT_THE_HOLD = """
CREATE TRIGGER hold BEFORE INSERT ON armazem_records FOR EACH ROW WHEN (position('running flushes' IN NEW.key) > 0)
  EXECUTE FUNCTION hinder()
"""
SLOW_WRITES = """
CREATE FUNCTION hinder() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(1); RETURN NULL; END $$;
CREATE TRIGGER slow BEFORE UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION hinder()
"""
FULL_DISK = """
CREATE TRIGGER full_disk BEFORE INSERT OR UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION hinder()
"""


@contextlib.contextmanager
def serving(database, *flags):
    with contextlib.closing(Server("--store", database.url, *REDIS_PORT, "--redis-allow-flush", *flags)) as server:
        with RespConnection(server.start().redis_address) as redis:
            yield server, redis


@pytest.fixture
def filled(database):
    with serving(database) as (server, redis):
        fill(redis, NAMES)
        yield server, redis


@contextlib.contextmanager
def stuck_flush(database, flusher, redis):
    """The flush cannot get past the middle of its keys during the block."""
    database.sql(STUCK_IN_THE_MIDDLE)
    flusher.send(encode("FLUSHALL"))
    try:
        until(lambda: not redis("EXISTS", NAMES[0]), 60, "the first page")
        yield
    finally:
        database.sql("DELETE FROM stuck")


def until_alone(redis):
    until(lambda: b"connected_clients:1\r" in redis("INFO", "clients"), 120, "the end of the flush")


@contextlib.contextmanager
def abandoned_flush(database, server, redis):
    """It is stuck during the block, and has ended after it."""
    with RespConnection(server.redis_address) as impatient, stuck_flush(database, impatient, redis):
        impatient.close()
        yield
    until_alone(redis)


def restore(client, *keys):
    version = "0193a1b2-c3d4-7001-8abc-0123456789ab"
    body = json.dumps({"operations": [{"op": "restore", "key": key, "value": "x", "version": version} for key in keys]})
    answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, body.encode())
    return [result["status"] for result in answer.json()["results"]]


def test_it_finishes_without_its_client_and_comes_before_later_writes(database, filled):
    server, redis = filled
    earlier = [("SADD", "set", "same", "old"), ("SET", "lock", "old"), ("HSET", "opened", "same", 1, "old", 1)]
    assert redis.pipeline([*earlier, ("RPUSH", "paged", *range(20_000))]) == [2, "OK", 2, 20_000]
    later = [
        ("SET", NAMES[-1], 2),
        ("LPUSH", "queue", "job"),
        ("SADD", "set", "same"),
        ("SETNX", "lock", "new"),
        ("RPUSH", "paged", "new"),
        ("EVAL", "return redis.call('hsetnx', 'opened', 'same', 1)", 0),
    ]
    with serving(database) as (_, other), abandoned_flush(database, server, redis):
        assert [other(*command) for command in later] == ["OK", 1, 1, 1, 1, 1]
    assert redis("KEYS", "*") == [NAMES[-1].encode(), b"lock", b"opened", b"paged", b"queue", b"set"]
    reads = [("SMEMBERS", "set"), ("HKEYS", "opened"), ("LRANGE", "paged", 0, -1), ("GET", "lock")]
    assert redis.pipeline(reads) == [[b"same"], [b"same"], [b"new"], b"new"]
    pages = "SELECT count(*) FROM armazem_records WHERE position('page ' IN key) = 2"
    until(lambda: database.sql(pages) == "0", 120, "the removal of the old pages", every=0.5)


def test_damage_in_one_database_leaves_the_others_doomed(database, filled):
    _, redis = filled
    assert redis.pipeline([("SELECT", 1), ("SET", "other", 1)]) == ["OK", "OK"]
    database.sql("UPDATE armazem_records SET history = 'x' WHERE key = 'key:10000'")
    assert_error(redis("FLUSHALL"), "ERR some keys may be left")
    assert redis("SETNX", "other", 2) == 1


def test_an_import_of_older_versions_waits_for_it(database, filled, start_server, tmp_path):
    def url(of):
        return "http://{}:{}".format(*of.address)

    server, redis = filled
    source, file = start_server(*REDIS_PORT), tmp_path / "export.ndjson"
    with RespConnection(source.redis_address) as writer:
        assert writer("MSET", "old", 1, "older", 2) == "OK"
    assert run_to_exit("export", "--to", file, "--url", url(source))[0] == 0
    with serving(database) as (other, _), ThreadPoolExecutor() as pool, abandoned_flush(database, server, redis):
        importing = pool.submit(run_to_exit, "import", file, "--url", url(other), seconds=120)
        until(lambda: fetch_metrics(other.address).value("armazem_batcher_mutations_total") > 0, 30, "its first try")
    assert importing.result()[0] == 0, importing.result()
    assert redis("KEYS", "*") == [b"old", b"older"]


def test_a_restore_waits_in_the_server(database, make_client):
    with serving(database) as (server, redis), serving(database) as (other, _), ThreadPoolExecutor() as pool:

        def has_tried_twice():
            return restoring.done() or fetch_metrics(other.address).value("armazem_batcher_mutations_total") > 2

        fill(redis, NAMES[:10_001])
        with abandoned_flush(database, server, redis):
            restoring = pool.submit(restore, make_client(other), NAMES[0], "old")
            until(has_tried_twice, 30, "its second try")
        assert restoring.result() == [200, 201]
        assert redis("KEYS", "*") == [b"old"]


def test_later_writes_stay_whole_while_its_client_seems_to_wait(database, filled):
    server, redis = filled
    assert redis("RPUSH", "queue", "old") == 1
    adding = [("MULTI",), ("HSET", "queue:job", "a", 1), ("RPUSH", "queue", "job"), ("EXEC",)]
    with serving(database) as (_, other), RespConnection(server.redis_address) as flusher:
        with stuck_flush(database, flusher, redis):
            assert other.pipeline(adding)[-1] == [1, 1]
        until(lambda: not redis("EXISTS", NAMES[-1]), 120, "the last page")
        assert flusher.read() == "OK"
    assert redis("KEYS", "*") == [b"queue", b"queue:job"]


@pytest.mark.parametrize("timeout", [None, 1.1, 2])
def test_it_does_not_begin_after_its_client_has_timed_out(database, timeout):
    """A client without a timeout closes its side at once, as netcat does, and still wants its flush."""
    sleepers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    with serving(database) as (server, redis), serving(database) as (_, other):
        assert redis("SET", "old", 1) == "OK"
        database.sql(STUCK_IN_THE_MIDDLE + ";" + AT_THE_HOLD)
        with socket.create_connection(server.redis_address, timeout) as flusher:
            flusher.sendall(encode("FLUSHDB") + encode("SET", "reloaded", 1), 0 if timeout else socket.MSG_MORE)
            if timeout:
                with pytest.raises(TimeoutError):
                    flusher.recv(1)
            flusher.shutdown(socket.SHUT_WR)
            until(lambda: database.sql(sleepers) == "1", 30, "the hold")
            assert other("RPUSH", "queue", "job") == 1
            database.sql("DELETE FROM stuck")
            until_alone(redis)
        assert redis("KEYS", "*") == ([b"old", b"queue"] if timeout else [b"reloaded"])


@pytest.mark.parametrize(("ending", "stall"), [("client", 0), ("client", 1.2), ("server", 0.1)])
def test_no_command_behind_it_runs_without_it(database, ending, stall):
    with serving(database) as (server, redis), serving(database) as (_, other):
        assert redis("RPUSH", "list", "old") == 1
        database.sql(STUCK_IN_THE_MIDDLE + ";" + AT_THE_HOLD)
        redis.send(encode("FLUSHDB") + encode("RPUSH", "list", "new"))
        assert not select.select([redis.socket], [], [], 0.4)[0]
        if ending == "client":
            redis.socket.shutdown(socket.SHUT_WR)
        else:
            server.terminate()
        assert not select.select([redis.socket], [], [], stall)[0]
        database.sql("DELETE FROM stuck")
        if ending == "client":
            with redis.socket.makefile("rb") as answers:
                has_flushed = answers.read().startswith(b"+OK")
            assert other("LRANGE", "list", 0, -1) == [b"new" if has_flushed else b"old"]
        else:
            assert redis.read() == "OK"
            server.wait_exit()


def test_a_very_long_prefix_is_flushed_for_a_client_that_only_reads_on(database, tmp_path):
    long = "p" * 300
    api_key = create(tmp_path / "keys", "--allow", "read,write,delete", "--prefix", long)
    with serving(database, "--keys", tmp_path / "keys") as (_, netcat):
        fill(signed_in(netcat, api_key), [long + name for name in NAMES[:12_000]])
        database.sql(SLOW_WRITES)
        netcat.send(encode("FLUSHDB") + encode("DBSIZE"))
        netcat.socket.shutdown(socket.SHUT_WR)
        netcat.socket.settimeout(120)
        assert [netcat.read(), netcat.read()] == ["OK", 0]


def test_a_flush_that_another_has_overtaken_spares_an_import(database, filled, make_client):
    server, redis = filled
    with serving(database) as (second, other), abandoned_flush(database, server, redis):
        assert other.pipeline([("SELECT", 1), ("FLUSHDB",)]) == ["OK", "OK"]
        assert restore(make_client(second), DATABASE_1 + "old") == [201]
    assert redis.pipeline([("SELECT", 1), ("KEYS", "*")]) == ["OK", [b"old"]]


@pytest.mark.parametrize("ending", ["kill", "terminate"])
def test_another_process_goes_on_with_it(database, filled, make_client, ending):
    heir, redis = filled
    with serving(database, "--grace", "1ms") as (leaver, flusher):
        with stuck_flush(database, flusher, redis):
            getattr(leaver, ending)()
            assert redis("SET", NAMES[-1], "new") == "OK"
        if ending == "terminate":
            leaver.wait_exit()
    until(lambda: redis("DBSIZE") == 1, 120, "the end of the flush", every=0.5)
    assert "going on with a flush" in heir.log()
    assert restore(make_client(heir), "old") == [201]
    assert redis("GET", NAMES[-1]) == b"new"


def test_busy_keys_lose_their_old_content_without_its_client(database):
    busy = [f"z{number}" for number in range(8)]
    has_ended = threading.Event()

    def change(server, name):
        with RespConnection(server.redis_address) as changer:
            while not has_ended.is_set():
                assert changer("HINCRBY", name, "count", 1) > 0

    with serving(database) as (server, redis), serving(database) as (other, _), ThreadPoolExecutor(8) as pool:
        changing = [pool.submit(change, other, name) for name in busy]
        try:
            for _ in range(15):
                fill(redis, NAMES[:2000])
                assert redis.pipeline([("HSET", name, "old", 1) for name in busy]) == [1] * len(busy)
                with RespConnection(server.redis_address) as impatient:
                    impatient.send(encode("FLUSHDB"))
                    until(lambda: not redis("EXISTS", NAMES[0]), 60, "the first page")
                until_alone(redis)
        finally:
            has_ended.set()
        for one in changing:
            one.result()


def test_a_key_that_changes_all_the_time_is_flushed_too(filled):
    server, redis = filled
    redis("HSET", "often", "old", 1)
    with ThreadPoolExecutor() as pool, RespConnection(server.redis_address) as flusher:
        flushing = pool.submit(flusher, "FLUSHDB")
        while not flushing.done():
            redis("HINCRBY", "often", "count", 1)
    assert (flushing.result(), redis("HEXISTS", "often", "old")) == ("OK", 0)


def test_a_store_that_refuses_writes_fails_neither_silently(database, filled):
    server, redis = filled
    database.sql(IN_THE_MIDDLE.format("RAISE disk_full"))
    assert_error(redis("FLUSHDB"), "ERR some keys may be left")
    until(lambda: any("a flush has stopped" in line["msg"] for line in log_lines(server)), 30, "the warning")
    database.sql(FULL_DISK)
    assert_error(redis("SCAN", 6144), "TRYAGAIN")
    assert_error(redis("FLUSHDB"), "TRYAGAIN")
