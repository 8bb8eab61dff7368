"""Several Redis clients that send at the same time, and the data that they send."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from random import Random
from typing import Any

from support.resp import Error, RespConnection, encode
from support.server import Server

Command = Sequence[object]
# Pairs of the number of clients, and the number of commands that each sends at once.
CROWDS = (24, 1), (1, 1), (6, 10), (3, 70)


def text(chance: Random, bytes_max: int = 400) -> str:
    """Short values are more frequent than long ones."""
    return chance.randbytes(1 + int(bytes_max / 2 * chance.random() ** 3)).hex()


def checked(answer: Any) -> Any:
    """A load that gets errors would train the wrong code."""
    if isinstance(answer, Error):
        raise RuntimeError(f"The server has refused a command of the training: {answer.text}")  # noqa: TRY004
    return answer


@contextlib.contextmanager
def connections(server: Server, count: int) -> Iterator[list[RespConnection]]:
    """Every third connection speaks RESP3."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RespConnection(server.redis_address)) for _ in range(count)]
        for client in clients[2::3]:
            checked(client("HELLO", 3))
        yield clients


def exchange(clients: Sequence[RespConnection], pipeline: Callable[[], Sequence[Command]]) -> list[Any]:
    """Each client sends a pipeline before any answer is read. Returns all answers."""
    pipelines = [pipeline() for _ in clients]
    requests = [b"".join(encode(*command) for command in commands) for commands in pipelines]
    for client, request in zip(clients, requests, strict=True):
        client.send(request)
    return [checked(client.read()) for client, commands in zip(clients, pipelines, strict=True) for _ in commands]


def send_from_crowds(server: Server, command: Callable[[], Command], rounds: int) -> None:
    for count, depth in CROWDS:
        with connections(server, count) as clients:
            for _ in range(rounds):
                exchange(clients, lambda: [command() for _ in range(depth)])  # noqa: B023
