"""What the store sends to CockroachDB. The server is a PostgreSQL that gives that name."""

from collections.abc import Iterator

import pytest

from support.own_servers import Database, await_health
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start
from support.wait import until

OTHER_NAME = """CREATE FUNCTION public.version() RETURNS text LANGUAGE sql AS $$SELECT 'CockroachDB (stand-in)'$$;
ALTER DATABASE armazem SET search_path = public, pg_catalog;
ALTER DATABASE armazem SET default_transaction_isolation = serializable"""


@pytest.fixture
def redis(database: Database, start_server: Start) -> Iterator[RespConnection]:
    database.sql(OTHER_NAME)
    server = start_server(*REDIS_PORT, "--store", database.url, "--purge-interval", "1s")
    await_health(server, "store", "ok", "CockroachDB")
    with RespConnection(server.redis_address) as connection:
        yield connection


def test_writes_are_read_committed(database: Database, redis: RespConnection) -> None:
    database.sql("ALTER TABLE armazem_records ADD level text DEFAULT current_setting('transaction_isolation')")
    assert redis("INCR", "count") == 1
    assert database.sql("SELECT level FROM armazem_records WHERE key = 'count'") == "read committed"


def test_no_row_of_a_list_exceeds_4_kib(database: Database, redis: RespConnection) -> None:
    jobs = [b"%0200d" % number for number in range(30)]
    assert redis("RPUSH", "jobs", *jobs) == len(jobs)
    assert int(database.sql("SELECT max(octet_length(value)) FROM armazem_records")) <= 4096
    assert redis("LRANGE", "jobs", 0, -1) == jobs


def test_a_conflict_over_the_rows_of_writers_undoes_no_purge(database: Database, redis: RespConnection) -> None:
    assert [redis("SET", "old", 1), redis("DEL", "old")] == ["OK", 1]
    database.sql(
        "CREATE FUNCTION conflict() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE serialization_failure; END$$;"
        "CREATE TRIGGER conflict BEFORE DELETE ON armazem_meta EXECUTE FUNCTION conflict()"
    )
    assert database.sql("UPDATE armazem_records SET purge_at_ms = 1 WHERE key = 'old' RETURNING tombstone") == "t"
    until(lambda: not database.sql("SELECT 1 FROM armazem_records WHERE key = 'old'"), 15, "the purge", every=0.5)
