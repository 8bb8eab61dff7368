"""Behind PgBouncer the store keeps its settings, and leaves none for the pooler's other clients."""

import contextlib
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.own_servers import Database, await_health, pgbouncer
from support.resp import RespConnection
from support.server import Server, run_to_exit
from support.transactions import add, atomically
from support.wait import SCALE, until
from support.watching import EventStream

Start = Callable[..., Server]
CLIENTS, ROUNDS = 6, 20

# A deferred trigger runs as a part of the commit, so it sees the settings that the commit has.
RECORD_SETTINGS = """
CREATE TABLE seen (synchronous text, statement text, idle text, lock text, messages text, isolation text);
GRANT INSERT ON seen TO armazem;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO seen VALUES (current_setting('synchronous_commit'), current_setting('statement_timeout'),
    current_setting('idle_in_transaction_session_timeout'), current_setting('lock_timeout'),
    current_setting('client_min_messages'), current_setting('transaction_isolation'));
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON armazem_records
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON armazem_meta
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
"""


def set_defaults(database: Database, synchronous_commit: str) -> None:
    database.sql(
        f"ALTER DATABASE armazem SET synchronous_commit = {synchronous_commit};"
        "ALTER DATABASE armazem SET default_transaction_isolation = serializable"
    )


def work(server: Server, name: str) -> None:
    with contextlib.closing(Client(server.address)) as client:
        for number in range(ROUNDS):
            key = f"{name}/{number}"
            assert client.put(key, key.encode()).status == 201
            assert client.get_raw(key).body == key.encode()
            assert client.put(key, b"again", {"If-None-Match": "*"}).status == 412
            assert atomically(client, add("sum")).status == 200
            assert client.request("GET", f"/store?prefix={name}/").status == 200
            assert client.delete(key).status == 204


@pytest.mark.parametrize(
    ("mode", "pool_size", "default", "expected"),
    [("transaction", 3, "off", "on"), ("transaction", 3, "remote_apply", "remote_apply"), ("session", 30, "off", "on")],
)
def test_every_commit_has_the_settings(
    database: Database, start_server: Start, mode: str, pool_size: int, default: str, expected: str
) -> None:
    set_defaults(database, default)
    with pgbouncer(database, mode, pool_size) as url:
        code, printed = run_to_exit("migrate", "--store", url)
        assert code == 0, printed
        database.sql(RECORD_SETTINGS)
        server = start_server("--store", url, "--threads", 2, "--purge-interval", "1s")
        await_health(server, "store", "ok")
        with contextlib.closing(EventStream(server.address, "key=sum")) as watch, ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda number: work(server, f"client-{number}"), range(CLIENTS)))
            while int(watch.next().data["value"]) != CLIENTS * ROUNDS:
                pass
        with (
            contextlib.closing(Client(server.address)) as client,
            contextlib.closing(EventStream(server.address, "key=brief&expiries")) as watch,
        ):
            assert client.put("brief", b"1", {"Armazem-TTL": "1"}).status == 201
            assert [watch.next().kind, watch.next().kind] == ["put", "expire"]
        await_health(server, "store", "ok", "behind a pooler")
        server.stop()
    assert int(database.sql("SELECT count(*) FROM seen")) > 2 * CLIENTS * ROUNDS
    assert database.sql("SELECT DISTINCT * FROM seen") == f"{expected}|5s|5s|1s|warning|read committed"


@pytest.mark.parametrize("mode", ["transaction", "session"])
def test_a_large_write_passes_statement_by_statement(database: Database, start_server: Start, mode: str) -> None:
    script = "for i = 1, 12000 do redis.call('append', i, ('x'):rep(1000)) end return redis.call('strlen', 12000)"
    with pgbouncer(database, mode, 30) as url:
        server = start_server("--store", url, "--redis-port", 0)
        await_health(server, "store", "ok")
        with RespConnection(server.redis_address) as redis:
            redis.socket.settimeout(60 * SCALE)
            assert [redis("EVAL", script, 0) for _ in range(2)] == [1000, 2000]
        server.stop()


def test_an_idle_subscriber_costs_few_reads(database: Database, start_server: Start) -> None:
    with pgbouncer(database, "transaction", 3) as url:
        server = start_server("--store", url, "--redis-port", 0)
        await_health(server, "store", "ok")

        def reads() -> float:
            return float(fetch_metrics(server.address).value("armazem_feed_reads_total"))

        with RespConnection(server.redis_address) as subscriber, RespConnection(server.redis_address) as publisher:
            subscriber("SUBSCRIBE", "news")
            begun, before = time.monotonic(), reads()
            until(lambda: reads() >= before + 60, 30, "reads of the change log", every=0.1)
            assert 60 / (time.monotonic() - begun) < 30
            publisher("PUBLISH", "news", "late")
            assert subscriber.read() == [b"message", b"news", b"late"]
        server.stop()


def test_other_clients_of_the_pool_inherit_nothing(database: Database, start_server: Start) -> None:
    set_defaults(database, "off")
    question = "SELECT name FROM pg_settings WHERE source = 'session' UNION SELECT name FROM pg_prepared_statements"
    with pgbouncer(database, "transaction", 1) as url:
        server = start_server("--store", url)
        await_health(server, "store", "ok")
        work(server, "one")
        left = subprocess.check_output(["psql", "-XAt", "-c", question, url], text=True, timeout=60)
        server.stop()
    assert set(left.split()) <= {"application_name", "client_encoding"}  # PgBouncer sets these for each client.


def test_statement_mode_is_refused(database: Database) -> None:
    with pgbouncer(database, "statement", 3) as url:
        code, printed = run_to_exit("migrate", "--store", url)
    assert code == 1 and "set its pool_mode to transaction or session" in printed


def test_a_standby_behind_the_pooler_answers_no_read(database: Database, start_server: Start) -> None:
    with pgbouncer(database, "transaction", 3) as url:
        server = start_server("--store", url)
        await_health(server, "store", "ok")
        with contextlib.closing(Client(server.address)) as client:
            assert client.put("key", b"value").status == 201
            database.restart_as_standby()
            try:
                await_health(server, "store", "failed", "the pooler leads to a standby")
                assert client.get("key").status == 503
            finally:
                database.promote()
            until(lambda: client.get("key").status == 200, 30, "a read from the new primary")
        server.stop()
