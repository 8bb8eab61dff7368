"""The upgrade from the real 0.2.0, which knows only flat hashes and sets: on one server, and on one PostgreSQL."""

import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from released.history import instead
from support.client import Client
from support.own_servers import Database, await_health, own_database, pgbouncer
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, assert_error
from support.server import Server, run_to_exit
from support.wait import until

pytestmark = pytest.mark.older_program

Start = Callable[..., Server]
FIELDS = {b"f%d" % number: b"%d" % number for number in range(40_000)}
MEMBERS = {b"m%d" % number for number in range(20_000)}
FLAT_FORMS_MAX = 2


@pytest.fixture(scope="module")
def module_database() -> Iterator[Database]:
    """It is not the test cluster's, because an older process of any test would keep the upgrade from finishing."""
    with own_database() as database:
        yield database


@pytest.fixture
def older(program_0_2_0: Path) -> list[str]:
    """A prefix that runs 0.2.0 instead of the program that follows."""
    return instead(program_0_2_0)


@pytest.fixture
def database(module_database: Database, older: list[str]) -> Database:
    """0.2.0 has created the tables."""
    module_database.clear()
    assert run_to_exit("migrate", "--store", module_database.url, prefix=older)[0] == 0
    return module_database


def serve(start_server: Start, url: str, prefix: list[str]) -> Server:
    server = start_server("--store", url, "--threads", 1, *REDIS_PORT, prefix=prefix)
    await_health(server, "store", "ok")
    return server


def finish(url: str) -> tuple[int, str]:
    code, printed = run_to_exit("migrate", "--finish", "--store", url, seconds=60)
    return code, printed


def assert_refused(database: Database, url: str) -> None:
    code, printed = finish(url)
    assert code == 1 and "a process of an older release" in printed
    assert database.sql("SELECT number FROM armazem_meta WHERE name = 'schema_compatible'") == "2"


def fill(redis: RespConnection) -> None:
    words = [word for pair in FIELDS.items() for word in pair]
    for at in range(0, len(words), 20_000):
        assert redis("HSET", "hash", *words[at : at + 20_000]) == 10_000
    assert redis("SADD", "set", *MEMBERS) == len(MEMBERS)


def add_one_more(redis: RespConnection, name: bytes) -> None:
    assert redis.pipeline([("HSET", "hash", name, name), ("SADD", "set", name)]) == [1, 1]


def assert_whole(redis: RespConnection, *added: bytes) -> None:
    words = redis("HGETALL", "hash")
    assert sorted(zip(words[::2], words[1::2], strict=True)) == sorted([*FIELDS.items(), *((n, n) for n in added)])
    assert sorted(redis("SMEMBERS", "set")) == sorted([*MEMBERS, *added])


def stored(server: Server) -> list[tuple[str, bytes]]:
    with contextlib.closing(Client(server.address)) as client:
        return [(answer.header("ETag"), answer.body) for answer in map(client.get_raw, ("hash", "set"))]


def test_large_collections_of_a_data_directory(start_server: Start, older: list[str], tmp_path: Path) -> None:
    old = start_server(*REDIS_PORT, data=tmp_path / "data", prefix=older)
    with RespConnection(old.redis_address) as redis:
        fill(redis)
    before = stored(old)
    old.stop()

    new = start_server(*REDIS_PORT, data=tmp_path / "data")
    with RespConnection(new.redis_address) as redis:
        assert_whole(redis)
        assert stored(new) == before
        add_one_more(redis, b"first")
        for command, key in ("HSCAN", "hash"), ("SSCAN", "set"):
            cursor, page = redis(command, key, 0, "COUNT", 10)
            assert cursor != b"0" and len(page) < 1000
        # With it, one record would be larger than --value-max.
        large = b"x" * 450_000
        add_one_more(redis, large)
    new.kill()
    with RespConnection(new.restart().redis_address) as redis:
        assert_whole(redis, b"first", large)


def test_both_releases_share_a_database_until_the_finish(
    database: Database, start_server: Start, older: list[str]
) -> None:
    def forms() -> set[int]:
        return {int(form) for form in database.sql("SELECT DISTINCT form FROM armazem_records").split()}

    old, new = serve(start_server, database.url, older), serve(start_server, database.url, [])
    with RespConnection(new.redis_address) as redis:
        fill(redis)
        assert_refused(database, database.url)
        of_streams = ("XADD", "stream", 1, "f", "v"), ("XGROUP", "CREATE", "stream", "g", 0, "MKSTREAM")
        for command in ("LPUSH", "list", "a"), ("ZADD", "sorted", 1, "a"), *of_streams:
            assert_error(redis(*command), "ERR", "armazem migrate --finish")
        for message in ("PUBLISH", "news", "a"), ("CONFIG", "SET", "notify-keyspace-events", "KEA"):
            assert_error(redis(*message), "ERR", "armazem migrate --finish")
        assert max(forms()) <= FLAT_FORMS_MAX
        with RespConnection(old.redis_address) as old_redis:
            add_one_more(old_redis, b"old")
            add_one_more(redis, b"new")
            assert_whole(old_redis, b"old", b"new")
        old.stop()

        code, printed = finish(database.url)
        assert code == 0 and "finished the upgrade" in printed
        assert redis.pipeline([("LPUSH", "list", "a"), ("ZADD", "sorted", 1, "a")]) == [1, 1]
        assert redis.pipeline(of_streams) == [b"1-0", "OK"]
        add_one_more(redis, b"after")
        assert max(forms()) > FLAT_FORMS_MAX
        assert_whole(redis, b"old", b"new", b"after")


def test_an_older_release_keeps_a_list_that_http_has_stored(
    database: Database, start_server: Start, make_client: Callable[..., Client], older: list[str]
) -> None:
    old, new = (make_client(serve(start_server, database.url, prefix)) for prefix in (older, []))
    assert new.put_json("list", ["a", "b"], type="list").status == 201
    read = old.get_raw("list")
    assert old.put("copy", read.body, {"Content-Type": read.header("Content-Type")}).status == 201
    assert new.get("copy").json()["value"] == ["a", "b"]


def test_there_is_a_way_back_until_the_finish(database: Database, start_server: Start, older: list[str]) -> None:
    assert run_to_exit("migrate", "--store", database.url)[0] == 0
    new = serve(start_server, database.url, [])
    with RespConnection(new.redis_address) as redis:
        fill(redis)
    new.stop()
    assert run_to_exit("migrate", "--store", database.url, prefix=older)[0] == 0
    old = serve(start_server, database.url, older)
    with RespConnection(old.redis_address) as redis:
        assert_whole(redis)
    old.stop()

    assert finish(database.url)[0] == 0
    code, printed = run_to_exit("migrate", "--store", database.url, prefix=older)
    assert code == 1 and "run a newer armazem" in printed
    await_health(old.restart(), "store", "failed", "run a newer armazem")
    with contextlib.closing(Client(old.address)) as client:
        assert client.request("GET", "/health/ready").status == 503
        assert client.put("key", b"value").status >= 500
    assert database.sql("SELECT count(*) FROM armazem_records WHERE key = 'key'") == "0"


def test_an_idle_older_server_with_another_name_is_found(
    database: Database, start_server: Start, older: list[str]
) -> None:
    url = f"{database.url}?application_name=orders"
    serve(start_server, url, older)
    assert_refused(database, url)


def test_an_idle_older_server_is_found_behind_a_pooler_that_a_newer_one_keeps_busy(
    database: Database, start_server: Start, older: list[str]
) -> None:
    with pgbouncer(database, "transaction", 10) as url:
        servers = serve(start_server, url, older), serve(start_server, url, [])
        with RespConnection(servers[1].redis_address) as redis, ThreadPoolExecutor(1) as pool:
            refusal = pool.submit(assert_refused, database, url)
            until(lambda: redis("INCR", "count") > 0 and refusal.done(), 90, "the end of the command", every=0.01)
        refusal.result()
        for server in servers:
            server.stop()
