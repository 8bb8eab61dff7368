"""A SQL store is flushed and scanned page by page."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, assert_error, fill, log_lines
from support.server import Server
from support.wait import until

NAMES = [f"key:{number:05}" for number in range(20_000)]
SLOW_WRITES = """
CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.2); RETURN NULL; END $$;
CREATE TRIGGER pause BEFORE INSERT OR UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION pause()
"""
FULL_DISK = SLOW_WRITES.replace("PERFORM pg_sleep(0.2)", "RAISE disk_full")


@pytest.fixture
def filled(database):
    with contextlib.closing(Server("--store", database.url, *REDIS_PORT, "--redis-allow-flush")) as server:
        with RespConnection(server.start().redis_address) as redis:
            fill(redis, NAMES)
            yield server, redis


def test_it_finishes_without_its_client_and_spares_later_writes(database, filled):
    server, redis = filled
    database.sql(SLOW_WRITES)
    with socket.create_connection(server.redis_address, 1.2) as impatient:
        impatient.sendall(encode("FLUSHALL"))
        until(lambda: not redis("EXISTS", NAMES[0]), 60, "the first page")
        with pytest.raises(TimeoutError):
            impatient.recv(1)
    assert redis.pipeline([("SET", NAMES[-1], 2), ("LPUSH", "queue", "job")]) == ["OK", 1]
    until(lambda: b"connected_clients:1\r" in redis("INFO", "clients"), 120, "the end of the flush")
    assert redis("KEYS", "*") == [NAMES[-1].encode(), b"queue"]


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
    database.sql(FULL_DISK)
    assert_error(redis("SCAN", 6144), "TRYAGAIN")
    assert_error(redis("FLUSHDB"), "ERR some keys may be left")
    until(lambda: any("a flush has stopped" in line["msg"] for line in log_lines(server)), 30, "the warning")
