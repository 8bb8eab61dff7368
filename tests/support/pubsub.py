"""What the tests of pub/sub and of keyspace notifications have in common."""

import contextlib
import os
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from support.own_servers import own_database
from support.resp import RespConnection, Typed, encode
from support.resp_checks import REDIS_PORT
from support.server import Server

MARK = b"mark"


@dataclass(frozen=True)
class Sides:
    """Subscribers connect to one server and publishers to the other. Without a cluster, both are the same."""

    listening: Server
    sending: Server

    @property
    def is_one(self) -> bool:
        return self.listening is self.sending

    def at_once(self, clients: int, work: Callable[[RespConnection, int], Any]) -> list[Any]:
        """Calls `work` in that many threads, each with its number and a connection to one of the two servers."""
        with contextlib.ExitStack() as stack, ThreadPoolExecutor(clients) as pool:
            servers = [(self.listening, self.sending)[number % 2] for number in range(clients)]
            connections = [stack.enter_context(RespConnection(server.redis_address)) for server in servers]
            return list(pool.map(work, connections, range(clients)))


@contextlib.contextmanager
def own_sides(*options: object) -> Iterator[Sides]:
    """Beside a cluster, these are two API processes on a PostgreSQL of their own."""
    is_cluster = bool(os.environ.get("ARMAZEM_URL"))
    with contextlib.ExitStack() as stack:
        store = ("--store", stack.enter_context(own_database()).url) if is_cluster else ()
        servers = [
            stack.enter_context(contextlib.closing(Server(*REDIS_PORT, *options, *store))).start()
            for _ in range(2 if is_cluster else 1)
        ]
        yield Sides(servers[0], servers[-1])


def items(answer: Any) -> Any:
    """Returns the elements of a push, and any other answer as it is."""
    return answer.value if isinstance(answer, Typed) and answer.kind == ">" else answer


def subscribed(connection: RespConnection, command: str, *names: str | bytes) -> RespConnection:
    connection.send(encode(command, *names))
    for name in names:
        confirmation = items(connection.read())
        assert isinstance(confirmation, list), confirmation
        assert confirmation[:2] == [command.lower().encode(), name if isinstance(name, bytes) else name.encode()]
    return connection


def messages_until_mark(subscriber: RespConnection, publisher: RespConnection, mark: bytes = MARK) -> list[Any]:
    """Returns all messages that were published so far. The subscriber must have the channel `mark`."""
    token = uuid.uuid4().hex.encode()
    assert isinstance(publisher("PUBLISH", mark, token), int)
    messages = []
    while (message := items(subscriber.read()))[-2:] != [mark, token]:
        if message[-2] != mark:  # A new subscriber can get a mark from a moment before it subscribed.
            messages.append(message)
    return messages


def read_to_the_end(connection: RespConnection) -> bytes:
    """Returns when the server has closed the connection, which it may do with a reset."""
    with contextlib.suppress(ConnectionResetError):
        return bytes(connection.rest())
    return b""
