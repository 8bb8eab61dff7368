"""A SQL store is flushed and scanned page by page."""

import contextlib
import json
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.metrics import fetch_metrics
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, assert_error, fill, log_lines
from support.server import Server, run_to_exit
from support.wait import until

NAMES = [f"key:{number:05}" for number in range(20_000)]
IN_THE_MIDDLE = """
CREATE FUNCTION hinder() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN {}; RETURN NEW; END $$;
CREATE TRIGGER hinder BEFORE UPDATE ON armazem_records FOR EACH ROW WHEN (NEW.key = 'key:10000')
  EXECUTE FUNCTION hinder()
"""
STUCK_IN_THE_MIDDLE = "CREATE TABLE stuck AS SELECT 1;" + IN_THE_MIDDLE.format(
    "WHILE EXISTS (SELECT FROM stuck) LOOP PERFORM pg_sleep(0.05); END LOOP"
)
FULL_DISK = """
CREATE TRIGGER full_disk BEFORE INSERT OR UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION hinder()
"""


@contextlib.contextmanager
def serving(database):
    with contextlib.closing(Server("--store", database.url, *REDIS_PORT, "--redis-allow-flush")) as server:
        with RespConnection(server.start().redis_address) as redis:
            yield server, redis


@pytest.fixture
def filled(database):
    with serving(database) as (server, redis):
        fill(redis, NAMES)
        yield server, redis


@contextlib.contextmanager
def abandoned_flush(database, server, redis):
    """The flush cannot get past the middle of its keys during the block, and has ended after it."""
    database.sql(STUCK_IN_THE_MIDDLE)
    with socket.create_connection(server.redis_address) as impatient:
        impatient.sendall(encode("FLUSHALL"))
        until(lambda: not redis("EXISTS", NAMES[0]), 60, "the first page")
    try:
        yield
    finally:
        database.sql("DELETE FROM stuck")
    until(lambda: b"connected_clients:1\r" in redis("INFO", "clients"), 120, "the end of the flush")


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
    version = "0193a1b2-c3d4-7001-8abc-0123456789ab"
    operations = [{"op": "restore", "key": key, "value": "x", "version": version} for key in (NAMES[0], "old")]
    request = "POST", "/batch", {"Content-Type": "application/json"}, json.dumps({"operations": operations}).encode()
    with serving(database) as (server, redis), serving(database) as (other, _), ThreadPoolExecutor() as pool:

        def has_tried_twice():
            return restoring.done() or fetch_metrics(other.address).value("armazem_batcher_mutations_total") > 2

        fill(redis, NAMES[:10_001])
        with abandoned_flush(database, server, redis):
            restoring = pool.submit(make_client(other).request, *request)
            until(has_tried_twice, 30, "its second try")
        assert [result["status"] for result in restoring.result().json()["results"]] == [200, 201]
        assert redis("KEYS", "*") == [b"old"]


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
