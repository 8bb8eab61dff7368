"""Clients that wait in a blocking command of the Redis protocol."""

import ctypes
import select
import socket
import struct

from support.metrics import fetch_metrics
from support.resp import ANSWER_SECONDS, RespConnection, encode
from support.wait import until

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
