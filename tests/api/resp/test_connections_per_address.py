"""By default, an address's limit counts neither authenticated connections nor those from localhost."""

import contextlib
import socket
from collections.abc import Iterator

from support.checks import assert_problem
from support.http_raw import RawConnection, request_bytes
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Connect, assert_error, signed_in
from support.server import Server

STRANGER = "127.0.0.2"
PASSWORD = "one-password-for-every-client"
QUARTER = 10
LIVE = request_bytes("GET", "/health/live")
READ = request_bytes("GET", "/store/absent", {"Authorization": f"Bearer {PASSWORD}"})


@contextlib.contextmanager
def serving(*arguments: str) -> Iterator[tuple[Server, contextlib.ExitStack]]:
    server = Server(*REDIS_PORT, "--max-connections", 4 * QUARTER, *arguments, env={"ARMAZEM_REDIS_PASSWORD": PASSWORD})
    with contextlib.closing(server), contextlib.ExitStack() as connections:
        yield server.start(), connections


def stranger_at_redis_port(server: Server) -> RespConnection:
    def replace(plain: socket.socket) -> socket.socket:
        plain.close()
        return socket.create_connection(server.redis_address, 30, (STRANGER, 0))

    return RespConnection(server.redis_address, replace)


def test_localhost_may_have_more_than_a_quarter() -> None:
    with serving() as (server, held):
        for _ in range(3 * QUARTER):
            assert held.enter_context(RawConnection(server.address)).exchange(LIVE).status == 200


def test_only_connections_that_are_not_authenticated_count() -> None:
    with serving() as (server, held):
        for _ in range(QUARTER + 1):
            assert held.enter_context(RawConnection(server.address, source=STRANGER)).exchange(READ).status == 404
            signed_in(held.enter_context(stranger_at_redis_port(server)), PASSWORD)
        for _ in range(QUARTER):
            assert held.enter_context(RawConnection(server.address, source=STRANGER)).exchange(LIVE).status == 200
        refused = held.enter_context(RawConnection(server.address, source=STRANGER))
        problem = assert_problem(refused.exchange(LIVE), 503, "too-many-connections")
        assert problem["limit"] == QUARTER and "--connections-per-address" in problem["detail"]
        assert held.enter_context(RawConnection(server.address)).exchange(LIVE).status == 200


def test_the_same_holds_behind_a_proxy(connect_redis: Connect) -> None:
    def named(address: str) -> RespConnection:
        redis: RespConnection = connect_redis(server)
        redis.send(f"PROXY TCP{6 if ':' in address else 4} {address} {address} 4000 6379\r\n".encode())
        return redis

    with serving("--trusted-proxies", "127.0.0.1") as (server, _held):
        for _ in range(QUARTER + 1):
            signed_in(named(STRANGER), PASSWORD)
            assert_error(named("::1")("PING"), "NOAUTH")
        for _ in range(QUARTER):
            assert_error(named(STRANGER)("PING"), "NOAUTH")
        assert_error(named(STRANGER)("PING"), "ERR max number of clients reached")


def test_a_number_of_the_operator_counts_every_connection(connect_redis: Connect) -> None:
    with serving("--connections-per-address", "2") as (server, _held):
        for _ in range(2):
            signed_in(connect_redis(server), PASSWORD)
        assert_error(connect_redis(server)("AUTH", PASSWORD), "ERR max number of clients reached")
