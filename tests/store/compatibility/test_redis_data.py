"""What released programs stored through the Redis protocol opens whole, and can be changed."""

import hashlib

import pytest

from compatibility import redis_sample
from compatibility.recorded import FIXTURES, clock, expected_of, fixtures, unpack
from compatibility.servers import armazem
from support.commands import url_of
from support.resp import RespConnection

REDIS_PORT = "--redis-port", "0"


def assert_whole_and_usable(server, name):
    assert redis_sample.observe(server) == expected_of(name)
    with RespConnection(server.redis_address) as redis:
        changes = [["HSET", "large hash", "new", 1], ["SREM", "large set", 7], ["INCR", "counter"]]
        assert redis.pipeline([*changes, ["HLEN", "large hash"], ["SCARD", "large set"]]) == [1, 1, 42, 301, 599]


def load_script(server):
    with RespConnection(server.redis_address) as redis:
        redis("SCRIPT", "LOAD", redis_sample.SCRIPT)


@pytest.mark.parametrize("name", fixtures("redis/*.tar.gz"))
def test_a_data_directory(name, start_server, tmp_path):
    assert_whole_and_usable(start_server(*REDIS_PORT, *clock(), data=unpack(name, tmp_path / "data")), name)


@pytest.mark.parametrize("name", fixtures("redis/dump.sql"))
def test_sql_tables(name, schema, start_server):
    schema.load((FIXTURES / name).read_text("utf-8"))
    armazem("migrate", "--store", schema.url)
    server = start_server("--store", schema.url, *REDIS_PORT, *clock())
    load_script(server)  # The stored one expires by the database's clock, which no test can set.
    assert_whole_and_usable(server, name)


@pytest.mark.parametrize("name", fixtures("redis/export.ndjson"))
def test_an_export(name, start_server):
    server = start_server(*REDIS_PORT, *clock())
    armazem("import", "--url", url_of(server), "--from", FIXTURES / name)
    load_script(server)  # An export has no scripts.
    assert_whole_and_usable(server, name)


@pytest.mark.parametrize("name", fixtures("redis/*.tar.gz"))
def test_script_flush_removes_a_stored_script(name, start_server, tmp_path):
    server = start_server(*REDIS_PORT, *clock(), data=unpack(name, tmp_path / "data"))
    exists = ["SCRIPT", "EXISTS", hashlib.sha1(redis_sample.SCRIPT.encode()).hexdigest()]
    with RespConnection(server.redis_address) as redis:
        assert redis.pipeline([exists, ["SCRIPT", "FLUSH"], exists]) == [[1], "OK", [0]]
