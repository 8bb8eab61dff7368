"""All data of a server with the Redis protocol, in a form that two servers can be compared by."""

import time
from typing import Any

from support.random_stream_commands import without_clocks
from support.resp import RespConnection
from support.streams import stream_content


def value_of(redis: RespConnection, name: bytes, now_ms: int) -> Any:
    match redis("TYPE", name):
        case "string":
            return redis("GET", name)
        case "list":
            return redis("LRANGE", name, 0, -1)
        case "set":
            return set(redis("SMEMBERS", name))
        case "hash":
            words = redis("HGETALL", name)
            return dict(zip(words[::2], words[1::2], strict=True))
        case "zset":
            words = redis("ZRANGE", name, 0, -1, "WITHSCORES")
            return list(zip(words[::2], map(float, words[1::2]), strict=True))
    return without_clocks(["xinfo"], stream_content(redis, name), {b"active-time", b"seen-time", b"lag"}, now_ms)


def content_of(address: tuple[str, int], lasting_ms: int = 0) -> dict[tuple[int, bytes], tuple[Any, bool]]:
    """Each key has its value, and whether it expires. Keys with less than `lasting_ms` to live are left out."""
    content, now_ms = {}, int(time.time() * 1000)
    with RespConnection(address) as redis:
        for database in range(16):
            assert redis("SELECT", database) == "OK"
            for name in redis("KEYS", "*"):
                life_ms = redis("PTTL", name)
                if life_ms == -1 or life_ms >= lasting_ms:
                    content[database, name] = value_of(redis, name, now_ms), life_ms != -1
    return content
