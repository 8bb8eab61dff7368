"""The campaign's movers of elements, in short: two API processes with tiny pages on one PostgreSQL."""

import random

import pytest

from applications.killing import kill_and_restart
from faults.element_movers import DEADLOCKS, ENOUGH, ElementMovers
from support.own_servers import own_database
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, TINY_PAGES, Start
from support.server import Server
from support.wait import until

ROUNDS = 3
SESSIONS = "FROM pg_stat_activity WHERE usename = 'armazem'"


def let_work(movers: ElementMovers, servers: list[Server]) -> None:
    before = movers.counts()

    def has_worked() -> bool:
        assert all(server.running() for server in servers) and not movers.errors, movers.errors
        return all(count >= before[job] + ENOUGH for job, count in movers.counts().items())

    until(has_worked, 120, "each job has succeeded several times")


def test_no_element_is_lost_or_doubled_and_nothing_deadlocks(start_server: Start, seeded: random.Random) -> None:
    with own_database() as database:
        servers = [start_server(*REDIS_PORT, *TINY_PAGES, "--store", database.url) for _ in range(2)]
        movers = ElementMovers([server.redis_address for server in servers], seeded.randrange(10**9), 0.005)
        try:
            for _ in range(ROUNDS):
                let_work(movers, servers)
                kill_and_restart(seeded.choice(servers))
                let_work(movers, servers)
                database.sql(f"SELECT pg_terminate_backend(pid) {SESSIONS}")
            let_work(movers, servers)
        finally:
            movers.stop()
        print(movers.counts())
        assert (movers.errors, movers.breaches()) == ([], [])
        for server in servers:
            server.stop()
        until(lambda: database.sql(f"SELECT count(*) {SESSIONS}") == "0", 30, "the sessions have reported their counts")
        assert database.sql(DEADLOCKS) == "0"


@pytest.mark.parametrize(
    ("name", "key", "arguments", "complaint"),
    [
        ("LPOP", "list0", [], "lost: [b'element"),
        ("RPUSH", "list1", ["element 0 of zset0"], "doubled or unknown: [b'element 0 of zset0']"),
        ("DECR", "moves of 0", [], "client 0"),
    ],
)
def test_a_wrong_store_is_noticed(
    start_server: Start, name: str, key: str, arguments: list[str], complaint: str
) -> None:
    address = start_server(*REDIS_PORT).redis_address
    movers = ElementMovers([address], 1)
    movers.stop()
    assert movers.breaches() == []
    with RespConnection(address) as redis:
        redis(name, movers.prefix + key, *arguments)
    (breach,) = movers.breaches()
    assert complaint in breach
