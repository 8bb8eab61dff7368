"""Redis commands while a real PostgreSQL takes no writes, with default settings."""

import contextlib
import select
import socket
from collections.abc import Iterator

import pytest

from support.own_servers import Database
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, assert_error, store_timeouts
from support.server import Server
from support.wait import until

# This is longer than a batch may take.
OUTAGE_SECONDS = 13
# The commit of a batch hangs, so that a restart leaves its outcome unknown.
SLOW_COMMIT = """CREATE SEQUENCE commits; GRANT ALL ON commits TO armazem;
CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN IF nextval(''commits'') = 1 THEN PERFORM pg_sleep(60); END IF; RETURN NULL; END';
CREATE CONSTRAINT TRIGGER hang AFTER UPDATE ON armazem_records INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.key = 'count') EXECUTE FUNCTION hang()"""


@pytest.fixture
def api(database: Database) -> Iterator[Server]:
    with contextlib.closing(Server("--store", database.url, *REDIS_PORT)) as server:
        yield server.start()


@contextlib.contextmanager
def no_primary(database: Database) -> Iterator[None]:
    database.restart_as_standby()
    try:
        yield
    finally:
        database.promote()


def assert_silence(connections: list[RespConnection], seconds: float) -> None:
    assert select.select([one.socket for one in connections], [], [], seconds)[0] == []


def test_each_kind_of_command_waits_unless_its_client_closes(database: Database, api: Server) -> None:
    answers = {
        ("INCR", "count"): 1,
        ("STRLEN", "absent"): 0,
        ("WATCH", "absent"): "OK",
        ("KEYS", "absent*"): [],
        ("EVAL", "return redis.call('rpush', 'jobs', 'job')", 0): 1,
        ("BRPOP", "jobs", 0): [b"jobs", b"job"],
        ("PUBLISH", "nobody", "text"): 0,
        ("SUBSCRIBE", "news"): [b"subscribe", b"news", 1],
    }
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(RespConnection(api.redis_address)) for _ in answers]
        with no_primary(database):
            with RespConnection(api.redis_address) as impatient:
                impatient.send(encode("SET", "stale", 1) + encode("WATCH", "a") + encode("SET", "stale", 2))
            for connection, command in zip(connections, answers, strict=True):
                connection.send(encode(*command))
            assert_silence(connections, 2)
        assert [connection.read() for connection in connections] == list(answers.values())
        assert connections[0]("EXISTS", "stale") == 0


@pytest.mark.parametrize("stays", [True, False], ids=["client stays", "client closes"])
def test_an_unanswered_commit_is_settled(database: Database, api: Server, stays: bool) -> None:
    with RespConnection(api.redis_address) as redis, RespConnection(api.redis_address) as other:
        assert redis("INCR", "count") == 1
        database.sql(SLOW_COMMIT)
        redis.send(encode("INCR", "count"))
        until(lambda: database.sql("SELECT is_called FROM commits") == "t", 20, "the commit")
        with no_primary(database):
            if not stays:
                redis.close()
            other.send(encode("INCR", "count"))
            assert_silence([other], OUTAGE_SECONDS if stays else 2)
        assert not stays or redis.read() == 2
        assert other.read() == 2 + stays


def test_a_client_that_closes_its_sending_side_at_once_waits_for_a_slow_commit(database: Database, api: Server) -> None:
    with RespConnection(api.redis_address) as redis, RespConnection(api.redis_address) as netcat:
        assert redis("INCR", "count") == 1
        database.sql(SLOW_COMMIT.replace("pg_sleep(60)", "pg_sleep(2.5)"))
        redis.send(encode("INCR", "count"))
        until(lambda: database.sql("SELECT is_called FROM commits") == "t", 20, "the commit")
        netcat.send(encode("INCR", "count"))
        netcat.socket.shutdown(socket.SHUT_WR)
        assert (redis.read(), netcat.read()) == (2, 3)


def test_the_store_stays_down(database: Database) -> None:
    server = Server("--store", database.url, *REDIS_PORT, *store_timeouts("1s"))
    with contextlib.closing(server), RespConnection(server.start().redis_address) as redis, no_primary(database):
        assert_error(redis("INCR", "count"), "LOADING")
        assert_error(redis("KEYS", "*"), "LOADING")
