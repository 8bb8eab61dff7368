"""Checks redis-py's local cache. Its input is the manual's code, which makes `client` from `url`."""

import os
import sys
import time
from typing import Any

import redis

URL = os.environ["REDIS_URL"]
KEY = os.environ["KEY_PREFIX"] + "cached"


def await_in_cache(client: redis.Redis, wanted: bytes | None) -> None:
    """The library does not cache that a key is absent."""
    end = time.monotonic() + 30
    while client.get(KEY) != wanted or (wanted is not None and client.get_cache().size == 0):
        assert time.monotonic() < end, f"the cache never had {wanted!r}"
        time.sleep(0.005)


def main() -> None:
    names: dict[str, Any] = {"url": URL}
    exec(sys.stdin.read(), names)
    client, other = names["client"], redis.Redis.from_url(URL)
    for value in (b"first", b"second"):
        other.set(KEY, value)
        await_in_cache(client, value)
    other.flushdb()
    await_in_cache(client, None)
    other.set(KEY, b"brief", ex=2)
    await_in_cache(client, b"brief")
    await_in_cache(client, None)
    print("passed")


if __name__ == "__main__":
    main()
