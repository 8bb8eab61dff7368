"""A batch fetches the rows that it will probably open. That saves passes, and a wrong guess changes no answer."""

import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.metrics import fetch_metrics
from support.own_servers import Database, own_database
from support.resp import Error, RespConnection, encode
from support.server import Server, run_to_exit
from support.wait import until

ADD = """
    local id = redis.call('INCR', KEYS[1])
    local was_new = redis.call('HSETNX', 'jobs:' .. id, 'data', ARGV[1])
    redis.call('RPUSH', KEYS[2], id)
    return was_new"""


@pytest.fixture
def servers(database: Database) -> Iterator[list[Server]]:
    code, printed = run_to_exit("migrate", "--store", database.url)
    assert code == 0, printed
    options = ("--store", database.url, "--redis-port", "0", "--page-size", "256")
    with contextlib.closing(Server(*options)) as first, contextlib.closing(Server(*options)) as second:
        yield [first.start(), second.start()]


def add(redis: RespConnection) -> int:
    return redis("EVAL", ADD, 2, "jobs:id", "jobs:wait", "added")


def test_numbered_keys_need_no_further_pass(servers: list[Server]) -> None:
    with RespConnection(servers[0].redis_address) as redis:
        assert [add(redis) for _ in range(200)] == [1] * 200
    assert fetch_metrics(servers[0].address).total("armazem_sql_void_passes_total") < 20


def test_a_guessed_key_has_what_another_process_wrote(servers: list[Server]) -> None:
    with RespConnection(servers[0].redis_address) as redis, RespConnection(servers[1].redis_address) as other:
        assert [add(redis) for _ in range(5)] == [1] * 5
        other("HSET", "jobs:6", "data", "of the other")
        assert [add(redis), add(redis)] == [0, 1]
        assert redis("HGET", "jobs:6", "data") == b"of the other"


def test_guessed_keys_that_another_process_keeps_writing_lose_nothing(servers: list[Server]) -> None:
    """One process walks through the keys, so it reads ahead. The other stays just in front of it."""
    walk = "return redis.call('INCR', 'jobs:' .. redis.call('INCR', KEYS[1]))"
    steps = 300

    def walk_through() -> None:
        with RespConnection(servers[0].redis_address) as redis:
            for _ in range(steps):
                assert isinstance(redis("EVAL", walk, 1, "jobs:id"), int)

    with RespConnection(servers[1].redis_address) as other, ThreadPoolExecutor(1) as pool:
        walking, added = pool.submit(walk_through), 0
        while not walking.done():
            assert other("INCR", f"jobs:{other('INCRBY', 'jobs:id', 0) + 2}") > 0
            added += 1
        walking.result()
        assert sum(other("INCRBY", f"jobs:{n}", 0) for n in range(steps + 3)) == steps + added


def test_guessed_pages_of_a_renamed_collection_are_not_used(servers: list[Server]) -> None:
    """They were read without the lock on their head, and another process pushes before the script opens that."""
    late_push = "for i = 1, 1e5 do end return redis.call('RPUSH', ARGV[1], 'late')"
    with RespConnection(servers[0].redis_address) as redis, ThreadPoolExecutor(1) as pool:

        def keep_pushing(name: str, has_begun: threading.Event, stop: threading.Event) -> int:
            pushed = 0
            with RespConnection(servers[1].redis_address) as other:
                while not stop.is_set():
                    assert other("RPUSH", name, "x") > 0
                    pushed += 1
                    has_begun.set()
            return pushed

        for name in (f"renamed-{letter}" for letter in "abcdefghijklmnopqrst"):
            redis("RPUSH", "list", *["first"] * 100)
            redis("RPUSH", "list", "first")
            with RespConnection(servers[1].redis_address) as other:
                other("RENAME", "list", name)
            has_begun, stop = threading.Event(), threading.Event()
            pushing = pool.submit(keep_pushing, name, has_begun, stop)
            try:
                assert has_begun.wait(60)
                assert redis("EVAL", late_push, 1, "list", name) > 101
            finally:
                stop.set()
            pushed = pushing.result()
            assert sorted(redis("LRANGE", name, 0, -1)) == [b"first"] * 101 + [b"late"] + [b"x"] * pushed


@pytest.mark.parametrize("guessed", ["jobs:6", "jobs:u2:lock"])
def test_a_long_script_holds_no_key_that_was_only_guessed(
    database: Database, servers: list[Server], guessed: str
) -> None:
    endless = "redis.call('SET', KEYS[1], 1) while true do end"
    is_computing = (
        "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle in transaction' "
        "AND state_change < clock_timestamp() - INTERVAL '1 s'"
    )
    with RespConnection(servers[0].redis_address) as redis, RespConnection(servers[1].redis_address) as other:
        redis("EVAL", "return redis.call('SET', KEYS[1] .. ':lock', 1)", 1, "jobs:u1")
        assert [add(redis) for _ in range(5)] == [1] * 5
        other("SET", guessed, "of the other")
        redis.send(encode("EVAL", endless, 1, "jobs:u2"))
        try:
            until(lambda: database.sql(is_computing), 60, "the long script")
            free = f"SELECT 'free' FROM armazem_records WHERE key = '{guessed}' FOR UPDATE SKIP LOCKED"
            assert "free" in database.sql(free)
        finally:
            servers[0].kill()


@pytest.fixture
def alone() -> Iterator[tuple[Database, RespConnection]]:
    """Other tests must not meet the damage."""
    with own_database() as database:
        code, printed = run_to_exit("migrate", "--store", database.url)
        assert code == 0, printed
        server = Server("--store", database.url, "--redis-port", "0", "--page-size", "256")
        with contextlib.closing(server), RespConnection(server.start().redis_address) as redis:
            yield database, redis


@pytest.mark.slow
def test_a_damaged_key_that_was_only_guessed_fails_no_command(alone: tuple[Database, RespConnection]) -> None:
    database, redis = alone
    redis("SET", "jobs:6", "damaged")
    assert [add(redis) for _ in range(5)] == [1] * 5
    database.damage_value(b"jobs:6")
    assert [redis("INCR", "jobs:other") for _ in range(3)] == [1, 2, 3]
    assert isinstance(add(redis), Error)


@pytest.mark.slow
def test_a_list_can_be_used_up_to_its_damaged_page(alone: tuple[Database, RespConnection]) -> None:
    database, redis = alone
    elements = [b"%050d" % number for number in range(100)]
    redis("RPUSH", "list", *elements)
    page = f"FROM armazem_records WHERE position('{elements[50].decode()}' IN value) > 0"
    key, value = map(bytes.fromhex, database.sql(f"SELECT encode(key, 'hex'), encode(value, 'hex') {page}").split("|"))
    healthy = elements[: next(place for place, element in enumerate(elements) if element in value)]
    database.damage_value(key)
    assert [redis("LPOP", "list") for _ in healthy] == healthy
    assert isinstance(redis("LPOP", "list"), Error)
    assert redis("RPUSH", "list", "last") == len(elements) - len(healthy) + 1
