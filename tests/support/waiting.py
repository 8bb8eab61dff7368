"""Clients that wait in a blocking command of the Redis protocol."""

import contextlib
import ctypes
import select
import socket
import struct

from support.client import Client
from support.commands import finish, start, url_of
from support.metrics import fetch_metrics
from support.resp import ANSWER_SECONDS, RespConnection, encode
from support.server import Server
from support.wait import until
from support.watching import EventStream

Address = tuple[str, int]

# It does not fit into the buffer of a `deaf_client`, so an answer with it never arrives there.
LARGE_JOB = b"j" * 900_000


def deaf_client(address: Address) -> socket.socket:
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.settimeout(ANSWER_SECONDS)
    client.connect(address)
    return client


def drop_all_packets(client: socket.socket) -> None:
    """The client's system receives and acknowledges nothing more, as if its network were broken."""
    attach_filter, return_constant = 26, 0x06  # SO_ATTACH_FILTER and BPF_RET | BPF_K
    program = ctypes.create_string_buffer(struct.pack("HBBI", return_constant, 0, 0, 0))
    client.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(program)))


def reset_at_close(client: socket.socket) -> None:
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def waiting_clients(metrics: Address) -> float:
    return float(fetch_metrics(metrics).value("armazem_resp_waiting_clients"))


def await_waiters(metrics: Address, count: float) -> None:
    until(lambda: waiting_clients(metrics) == count, 20, f"{count} clients wait")


def begin_wait(metrics: Address, connection: RespConnection, *command: object) -> RespConnection:
    """Returns when the command is in the lines of its keys. No other client may begin or end a wait meanwhile."""
    before = waiting_clients(metrics)
    connection.send(encode(*command))
    await_waiters(metrics, before + 1)
    return connection


def has_answer(connection: RespConnection) -> bool:
    return bool(select.select([connection.socket], [], [], 0)[0])


def check_that_a_kept_job_is_invisible(server: Server, redis: RespConnection) -> None:
    """The store must be empty. Clients neither see the records of a hand-over, nor can they flush them."""
    with contextlib.closing(EventStream(server.address)) as watch, deaf_client(server.redis_address) as worker:
        redis("RPUSH", "queue", LARGE_JOB)
        worker.sendall(encode("BRPOP", "queue", 0))
        until(lambda: redis("EXISTS", "queue") == 0, 20, "the pop is durable")
        assert redis.pipeline([("DBSIZE",), ("KEYS", "*"), ("SCAN", 0)]) == [0, [], [b"0", []]]
        assert b"keys=" not in redis("INFO", "keyspace").replace(b"keys=0", b"")
        with contextlib.closing(Client(server.address)) as http:
            assert http.request("GET", "/store").json()["entries"] == []
        exported = finish(start("export", "--url", url_of(server)))
        assert exported.code == 0 and '"key' not in exported.out.replace('"keys"', ""), exported
        assert redis.pipeline([("FLUSHALL",), ("SET", "last", 1)]) == ["OK", "OK"]
        assert set(iter(lambda: watch.next().data["key"], "last")) == {"queue"}
    assert redis("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]
