"""Large values and long scripts on a real PostgreSQL, with two API processes and default limits."""

import contextlib
import os
import time
from collections.abc import Iterator

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.own_servers import Database
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, MiB, assert_error
from support.server import Server
from support.wait import SCALE, until

# This is longer than --store-timeout, and than PostgreSQL lets an ordinary transaction idle.
HELD_SECONDS = 12
# The first INSERT of many rows does what is filled in here.
FIRST_INSERT = """CREATE SEQUENCE inserts; GRANT ALL ON inserts TO armazem;
CREATE FUNCTION disturb() RETURNS trigger LANGUAGE plpgsql
  AS $$BEGIN IF nextval('inserts') = 1 THEN {}; END IF; RETURN NEW; END$$;
CREATE TRIGGER disturb BEFORE INSERT ON armazem_records
  FOR EACH ROW WHEN (NEW.key = '1' AND NOT NEW.tombstone) EXECUTE FUNCTION disturb()"""


@pytest.fixture
def apis(database: Database) -> Iterator[list[Server]]:
    with contextlib.ExitStack() as stack:
        servers = (Server("--store", database.url, *REDIS_PORT) for _ in range(2))
        yield [stack.enter_context(contextlib.closing(server)).start() for server in servers]


def test_the_largest_value(apis: list[Server]) -> None:
    value = os.urandom(64 * MiB)
    with RespConnection(apis[0].redis_address) as redis, contextlib.closing(Client(apis[1].address)) as http:
        assert http.put("string", value).status == 201
        assert redis("EVAL", "return redis.call('rpush', 'list', redis.call('get', 'string'))", 0) == 1
        assert [answer == value for answer in (redis("GET", "string"), redis("BRPOP", "list", 1)[1])] == [True, True]


@pytest.mark.parametrize(
    ("action", "inserts"),
    [(f"PERFORM pg_sleep({HELD_SECONDS})", "1"), ("RAISE serialization_failure", "2")],
    ids=["slow", "conflict"],
)
def test_a_large_write_is_repeated_only_after_a_failure(database, apis, action, inserts):
    database.sql(FIRST_INSERT.format(action))
    with RespConnection(apis[0].redis_address) as redis:
        redis.socket.settimeout(120 * SCALE)
        assert redis("EVAL", "for i = 1, 30000 do redis.call('append', i, ('x'):rep(1000)) end return 1", 0) == 1
        assert redis("STRLEN", 30000) == 1000
    assert database.sql("SELECT last_value FROM inserts") == inserts


def test_another_process_waits_for_a_script_and_kills_it(apis: list[Server]) -> None:
    with contextlib.ExitStack() as stack:
        script, writer, other = (stack.enter_context(RespConnection(apis[i].redis_address)) for i in (0, 1, 1))
        assert other("SET", "count", 1) == "OK"
        script.send(
            encode("EVAL", "local s = ('x'):rep(5e6) while true do redis.call('incr', KEYS[1]) end", 1, "count")
        )
        until(lambda: fetch_metrics(apis[0].address).value("armazem_memory_command_bytes") > 0, 30, "the script")
        writer.send(encode("INCR", "count"))
        end = time.monotonic() + HELD_SECONDS

        def has_outlasted_the_timeouts() -> bool:
            assert (other("GET", "count"), other("SET", "unrelated", 1)) == (b"1", "OK")
            return time.monotonic() > end

        until(has_outlasted_the_timeouts, 60, "the end of the timeouts", every=0.2)
        assert other("SCRIPT", "KILL") == "OK"
        assert_error(script.read(), "ERR Script killed by user")
        assert writer.read() == 2
        assert_error(other("SCRIPT", "KILL"), "NOTBUSY")
