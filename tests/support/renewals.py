"""A key is renewed just before it expires, and the commit of that write ends only after the expiry."""

import contextlib
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from support.client import Client
from support.resp import RespConnection
from support.server import Server
from support.wait import until

# Each says whether it has found the key.
Read = Callable[[RespConnection, Client, str], bool]
READS_BY_KEY: dict[str, Read] = {
    "GET": lambda redis, _, key: bool(redis("GET", key) == b"1"),
    "EXISTS of many keys": lambda redis, _, key: bool(redis("EXISTS", key, *range(300)) == 1),
    "GET over HTTP": lambda _, http, key: bool(http.get(key).status == 200),
}
LISTS: dict[str, Read] = {"KEYS": lambda redis, _, key: bool(redis("KEYS", key) == [key.encode()])}
RENEWAL_LEAD_MS = 1500


def reads_that_miss(server: Server, key: str, reads: dict[str, Read]) -> list[str]:
    """Sends PERSIST when the key has RENEWAL_LEAD_MS left, and repeats the reads until it is answered."""

    def misses(read: Read, renewal: Future[object]) -> bool:
        with RespConnection(server.redis_address) as own, contextlib.closing(Client(server.address)) as http:
            found = []

            def read_once() -> bool:
                found.append(read(own, http, key))
                return renewal.done()

            until(read_once, 20, "the answer to PERSIST")
            return not all(found)

    with RespConnection(server.redis_address) as redis, ThreadPoolExecutor(1 + len(reads)) as pool:
        until(lambda: redis("PTTL", key) < RENEWAL_LEAD_MS, 20, "the key nears its expiry")
        renewal = pool.submit(redis, "PERSIST", key)
        results = {name: pool.submit(misses, read, renewal) for name, read in reads.items()}
        assert renewal.result() == 1
        return [name for name, result in results.items() if result.result()]
