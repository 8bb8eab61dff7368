"""Ports for servers that cannot choose their own."""

import atexit
import collections
import socket

HELD_MAX = 100
_holders: collections.deque[socket.socket] = collections.deque()


def held_port() -> int:
    """Returns a port of loopback that refuses connections, until a server binds it with SO_REUSEADDR.

    A socket stays bound to it without listening, so the kernel gives the port to nobody who asks for a free one.
    """
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    _holders.append(holder)
    if len(_holders) > HELD_MAX:
        _holders.popleft().close()
    return int(holder.getsockname()[1])


@atexit.register
def _release_all() -> None:
    while _holders:
        _holders.pop().close()
