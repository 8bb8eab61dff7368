"""The figures of INFO are true. Beside a cluster, these tests use two API processes on a SQL store."""

import contextlib
import time
from collections.abc import Iterator

import pytest

from support.client import Client
from support.introspection import info, key_counts, numbers_in, parse_info
from support.own_servers import own_database
from support.pubsub import Sides, own_sides, subscribed
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, fill, is_error, store_timeouts
from support.server import Server
from support.slow_disk import slow_reads
from support.wait import until

DEFAULT_SECTIONS = ["Server", "Clients", "Memory", "Persistence", "Stats", "Replication", "CPU", "Cluster", "Keyspace"]


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides("--threads", "3", "--redis-allow-flush", "--max-connections", "500") as made:
        yield made


@pytest.fixture
def redis(sides: Sides, connect_redis: Connect) -> RespConnection:
    """It is the only connection of its process, and the store is empty."""
    connection = connect_redis(sides.listening)
    assert connection("FLUSHALL") == "OK"
    until(lambda: info(connection, "clients")["connected_clients"] == "1", 20, "earlier connections are gone")
    return connection


def headings(figures: dict[str, str]) -> list[str]:
    return [name.removeprefix("# ") for name in figures if name.startswith("#")]


def test_sections_are_chosen_as_in_redis(redis: RespConnection) -> None:
    assert headings(info(redis)) == headings(info(redis, "DEFAULT")) == DEFAULT_SECTIONS
    for word in ("all", "everything"):
        assert {*headings(info(redis, word))} == {*DEFAULT_SECTIONS, "Commandstats"}
    assert headings(info(redis, "keyspace", "SERVER", "server")) == ["Server", "Keyspace"]
    assert redis("INFO", "nonsense") == b""
    assert headings(parse_info(redis.pipeline([("MULTI",), ("INFO",), ("EXEC",)])[2][0])) == DEFAULT_SECTIONS


def test_it_describes_its_own_process(sides: Sides, redis: RespConnection) -> None:
    server, figures = sides.listening, info(redis)
    assert (int(figures["process_id"]), int(figures["tcp_port"])) == (server.pid, server.redis_address[1])
    assert figures["maxclients"] == "500"
    assert int(figures["used_memory"]) == pytest.approx(server.resident_bytes, rel=0.25)
    assert figures["used_memory_human"] == f"{int(figures['used_memory']) / MiB:.2f}M"
    assert int(figures["used_memory"]) <= int(figures["used_memory_peak"]) < int(figures["total_system_memory"])
    assert "mem_fragmentation_ratio" not in figures
    assert ("expired_keys" in figures) == ("aof_last_write_status" in figures) == sides.is_one


def test_the_rates_of_bytes_follow_the_traffic(redis: RespConnection) -> None:
    def is_mostly(direction: str, other: str, *command: object) -> bool:
        redis(*command)
        figures = info(redis, "stats")
        return float(figures[f"instantaneous_{direction}_kbps"]) > 2 * float(figures[f"instantaneous_{other}_kbps"])

    until(lambda: is_mostly("input", "output", "SET", "a", "v" * 20_000), 20, "the input dominates")
    until(lambda: is_mostly("output", "input", "MGET", *"a" * 10), 20, "the output dominates")


def test_each_database_has_its_keys_at_once(sides: Sides, redis: RespConnection, connect_redis: Connect) -> None:
    assert redis("INFO", "keyspace") == b"# Keyspace\r\n"
    writer = connect_redis(sides.sending)
    writer.pipeline([("SELECT", 2), ("MSET", "a", 1, "b", 2)])
    assert redis("INFO", "keyspace") == b"# Keyspace\r\ndb2:keys=2,expires=0,avg_ttl=0\r\n"
    for database in range(16):
        writer("SELECT", database)
        fill(writer, (f"k{number}" for number in range(database + 1)))
    writer.pipeline([("SELECT", 1), ("DEL", "k0", "k1"), ("SELECT", 2), ("DEL", "a", "b")])
    assert key_counts(info(redis, "keyspace")) == {database: database + 1 for database in range(16) if database != 1}


def test_only_live_keys_count_and_each_once(sides: Sides, redis: RespConnection) -> None:
    redis("RPUSH", "paged", *range(5000))
    redis.pipeline([("SET", "a", 1, "EX", 1000), ("SET", "b", 1, "EX", 3000), ("SET", "brief", 1, "PX", 1)])
    redis.pipeline([("SET", "deleted", 1), ("DEL", "deleted"), ("SCRIPT", "LOAD", "return 1")])
    with contextlib.closing(Client(sides.sending.address)) as http:
        assert http.put("by-http", b"1").status == 201
    until(lambda: redis("EXISTS", "brief") == 0, 20, "the key has expired")
    counted = numbers_in(info(redis, "keyspace")["db0"])
    assert counted == {"keys": 4, "expires": 2, "avg_ttl": pytest.approx(2_000_000, rel=0.05)}


def test_clients_are_counted_by_what_they_do(sides: Sides, redis: RespConnection, connect_redis: Connect) -> None:
    names = ["connected_clients", "blocked_clients", "pubsub_clients"]
    names += ["pubsub_channels", "pubsub_patterns", "pubsubshard_channels"]

    def counts() -> list[int]:
        figures = info(redis, "clients", "stats")
        return [int(figures[name]) for name in names]

    others = [connect_redis(sides.listening) for _ in range(5)]
    subscribed(subscribed(others[0], "SUBSCRIBE", "a", "b", "c"), "SSUBSCRIBE", "a")
    subscribed(subscribed(others[1], "SUBSCRIBE", "a"), "PSUBSCRIBE", "a*", "b*")
    for waiter in others[2:]:
        waiter.send(encode("BLPOP", "jobs", "more-jobs", 0))
    until(lambda: counts() == [6, 3, 2, 3, 2, 1], 20, "all have arrived")
    for other in others:
        other.close()
    until(lambda: counts() == [1, 0, 0, 0, 0, 0], 20, "all have left")


def test_commands_and_lookups_are_counted_once(redis: RespConnection) -> None:
    def counts() -> list[float]:
        figures = info(redis, "stats", "commandstats")
        totals = [float(figures[name]) for name in ("keyspace_hits", "keyspace_misses", "total_commands_processed")]
        return [*totals, numbers_in(figures.get("cmdstat_get", "calls=0"))["calls"]]

    redis.pipeline([("SET", "small", 1), ("SET", "large", b"x" * MiB)])
    before = counts()
    # A large answer makes its run begin again with more room.
    redis.pipeline([("GET", "small"), ("GET", "large"), ("GET", "absent"), ("MGET", "small", "absent", "absent")])
    redis.pipeline([("MULTI",), ("GET", "small"), ("INCR", "small"), ("EXEC",)])
    assert [after - first for after, first in zip(counts(), before, strict=True)] == [4, 3, 9, 4]


def test_traffic_is_counted(sides: Sides, redis: RespConnection, connect_redis: Connect) -> None:
    def growth(name: str) -> int:
        return int(info(redis, "stats")[name]) - int(before[name])

    before = info(redis, "stats")
    with connect_redis(sides.listening) as other:
        assert len(other("ECHO", b"x" * MiB)) == MiB
    assert MiB < growth("total_net_input_bytes") < MiB + 1000
    assert growth("total_connections_received") == 1
    assert until(lambda: (sent := growth("total_net_output_bytes")) > MiB and sent, 20, "the answer counts") < 2 * MiB
    until(lambda: info(redis, "stats")["instantaneous_ops_per_sec"] != "0", 20, "these commands have a rate")


@pytest.fixture
def fresh_sides() -> Iterator[Sides]:
    with own_sides() as made:
        yield made


@pytest.mark.slow
def test_a_large_database_is_counted_in_the_background(fresh_sides: Sides, connect_redis: Connect) -> None:
    redis = connect_redis(fresh_sides.listening)
    batches = [[f"{batch}-{number}" for number in range(5000)] for batch in range(3)]
    for names in batches:
        fill(redis, names)
    redis.pipeline([("SELECT", 9), ("SET", "a", 1), ("SELECT", 0)])
    first = info(redis, "all")
    assert first["armazem_key_counts_complete"] == "0" or key_counts(first)[0] == 15_000
    assert key_counts(first)[0] > 0

    def has(counts: dict[int, int]) -> bool:
        figures = info(redis, "keyspace", "stats")
        return figures["armazem_key_counts_complete"] == "1" and key_counts(figures) == counts

    until(lambda: has({0: 15_000, 9: 1}), 60, "the count has ended", every=0.1)
    for names in batches[1:]:
        assert redis("DEL", *names) == len(names)
    until(lambda: has({0: 5000, 9: 1}), 120, "the next count has ended", every=0.1)


@pytest.mark.slow
def test_a_flush_ends_the_count_of_a_large_database(redis: RespConnection) -> None:
    redis("SELECT", 4)
    for batch in range(3):
        fill(redis, (f"{batch}-{number}" for number in range(5000)))
    until(lambda: key_counts(info(redis, "keyspace")) == {4: 15_000}, 60, "the count has ended", every=0.1)
    assert redis("FLUSHDB") == "OK"
    assert key_counts(info(redis, "keyspace")) == {}


@pytest.mark.slow
def test_dbsize_may_take_longer_than_one_call_to_the_store(start_server: Start, connect_redis: Connect) -> None:
    """After a restart the keys are on the disk. Its delays make each of the 30 pages take about 0.2 s."""
    server = start_server(*REDIS_PORT, *store_timeouts("4s"))
    with RespConnection(server.redis_address) as redis:
        redis("SELECT", 1)
        for batch in range(6):
            fill(redis, (f"{batch}-{number}" for number in range(5000)))
    server.stop()
    redis = connect_redis(server.restart())
    with slow_reads(server, 20):
        begun = time.monotonic()
        assert redis.pipeline([("SELECT", 1), ("DBSIZE",)]) == ["OK", 30_000]
        assert time.monotonic() - begun > 4, "the count must last longer than the timeout"


@pytest.mark.slow
def test_a_plain_info_does_not_wait_for_slow_reads(start_server: Start, connect_redis: Connect) -> None:
    """Sidekiq sends it at its start, and exits if it times out."""
    server = start_server(*REDIS_PORT)
    with RespConnection(server.redis_address) as redis:
        fill(redis, map(str, range(5000)))
    server.stop()
    first, second = connect_redis(server.restart()), connect_redis(server)
    with slow_reads(server, 60_000) as has_begun:
        for redis in first, second:
            figures = info(redis)
            assert "# Keyspace" not in figures
            assert figures["armazem_key_counts_complete"] == "0"
        assert has_begun()
    until(lambda: key_counts(info(first)) == {0: 5000}, 30, "the count goes on")


@pytest.mark.slow
def test_a_count_that_began_before_a_flush_shows_no_deleted_key(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    monitor, redis = connect_redis(server), connect_redis(server)
    for database in range(1, 9):
        monitor("SELECT", database)
        fill(monitor, map(str, range(9000)))
    for _ in range(10):
        fill(redis, map(str, range(50)))
        assert key_counts(info(redis, "keyspace"))[0] == 50
        redis.pipeline([("SELECT", 15), ("FLUSHDB",), ("SELECT", 0)])  # Now the next plain INFO counts.
        monitor.send(encode("INFO"))
        assert redis("FLUSHDB") == "OK"
        asked = time.monotonic()
        assert 0 not in key_counts(info(redis)) or time.monotonic() - asked >= 1, "only a late INFO may be old"
        monitor.read()


@pytest.mark.slow
def test_a_store_that_refuses_writes_shows(start_server: Start, connect_redis: Connect) -> None:
    assert info(connect_redis(start_server(*REDIS_PORT)))["aof_last_write_status"] == "ok"
    redis = connect_redis(start_server(*REDIS_PORT, "--store-reserve", "1024GiB"))
    assert_error(redis("SET", "a", 1), "TRYAGAIN")
    assert info(redis)["aof_last_write_status"] == "err"


def test_a_flush_that_has_failed_leaves_the_counts(sides: Sides, connect_redis: Connect) -> None:
    if sides.is_one:
        pytest.skip("ARMAZEM_URL is not set: this test needs a SQL store")
    flags = (*REDIS_PORT, "--redis-allow-flush", *store_timeouts("3s"))
    with own_database() as database, contextlib.closing(Server(*flags, "--store", database.url)) as server:
        redis = connect_redis(server.start())
        assert redis("SET", "a", 1) == "OK"
        assert key_counts(info(redis, "keyspace")) == {0: 1}
        database.sql("ALTER TABLE armazem_records RENAME TO elsewhere")
        assert is_error(redis("FLUSHALL"))
        assert key_counts(info(redis, "keyspace")) == {0: 1}


def test_without_its_store_it_answers_and_claims_no_empty_database(sides: Sides, connect_redis: Connect) -> None:
    if sides.is_one:
        pytest.skip("ARMAZEM_URL is not set: this test needs a SQL store")
    with own_database() as database, contextlib.closing(Server(*REDIS_PORT, "--store", database.url)) as server:
        redis = connect_redis(server.start())
        assert redis("SET", "a", 1) == "OK"
        database.sql("ALTER TABLE armazem_records RENAME TO elsewhere")
        figures = info(redis, "all")
        assert "# Keyspace" not in figures
        assert (figures["armazem_key_counts_complete"], figures["loading"]) == ("0", "0")
        database.sql("ALTER TABLE elsewhere RENAME TO armazem_records")
        until(lambda: key_counts(info(redis, "keyspace")) == {0: 1}, 30, "the store is back")
