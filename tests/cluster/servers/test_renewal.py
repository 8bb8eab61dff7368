"""Reads of a key that has expired in PostgreSQL, beside a write that renews it."""

from support.own_servers import Database
from support.renewals import READS_BY_KEY, reads_that_miss
from support.resp import NULL, RespConnection
from support.resp_checks import REDIS_PORT, Start, store_timeouts
from support.wait import until

SLOW_RENEWALS = """
CREATE FUNCTION outlast_expiry() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_sleep_until(to_timestamp((OLD.expires_at_ms + 500) / 1000.0));
  RETURN NEW;
END $$;
CREATE TRIGGER slow_renewals AFTER UPDATE ON armazem_records FOR EACH ROW
WHEN (OLD.expires_at_ms IS NOT NULL AND NOT NEW.tombstone) EXECUTE FUNCTION outlast_expiry()
"""


def test_no_read_misses_a_key_that_is_being_renewed(database: Database, start_server: Start) -> None:
    server = start_server(*REDIS_PORT, "--store", database.url)
    with RespConnection(server.redis_address) as redis:
        until(lambda: redis("SET", "session", "1") == "OK", 30, "the tables are there")
        database.sql(SLOW_RENEWALS)
        assert redis("PEXPIRE", "session", 3000) == 1
    assert reads_that_miss(server, "session", READS_BY_KEY) == []


def test_an_expired_key_is_absent_while_the_database_is_read_only(database: Database, start_server: Start) -> None:
    # A write waits for this timeout before it is refused, and the default is a minute.
    server = start_server(*REDIS_PORT, "--store", database.url, *store_timeouts("4s"))
    with RespConnection(server.redis_address) as redis:
        until(lambda: redis("SET", "session", "1", "EX", 3600) == "OK", 30, "the tables are there")
        # The row has no place, so the sweep does not release it.
        database.sql("UPDATE armazem_records SET expires_at_ms = 1, purge_at_ms = NULL")
        assert redis("GET", "session") == NULL
        database.sql("ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()")
        try:
            until(lambda: redis("SET", "other", "1") != "OK", 30, "writes are refused")
            until(lambda: redis("GET", "session") == NULL, 30, "the expired key is absent")
        finally:
            database.sql("ALTER SYSTEM RESET default_transaction_read_only; SELECT pg_reload_conf()")
