"""Streams with groups, written and read through the Redis protocol of any server."""

from typing import Any

from support.random_stream_commands import without_clocks
from support.resp import Error, RespConnection


def fill_stream(redis: RespConnection, name: str | bytes, count: int) -> None:
    """It has every kind of member, a pending entry that was deleted, and texts that are not UTF-8."""
    for first in range(1, count + 1, 500):
        numbers = range(first, min(first + 500, count + 1))
        redis.pipeline([("XADD", name, number, "n", b"%0100d" % number, "n", b"\xff") for number in numbers])
    commands = [
        ("XGROUP", "CREATE", name, "workers", 0, "MKSTREAM"),
        ("XGROUP", "CREATE", name, b"\xff", "$"),
        ("XGROUP", "CREATECONSUMER", name, b"\xff", ""),
        *(("XREADGROUP", "GROUP", "workers", who, "COUNT", count // 3 + 1, "STREAMS", name, ">") for who in "ab"),
        ("XCLAIM", name, "workers", "b", 0, 2, "IDLE", 2 * 86_400_000, "RETRYCOUNT", 7),
        ("XDEL", name, 1),
    ]
    assert [answer for answer in redis.pipeline(commands) if isinstance(answer, Error)] == []


def stream_content(redis: RespConnection, name: str | bytes) -> Any:
    content = redis("XINFO", "STREAM", name, "FULL", "COUNT", 0)
    assert isinstance(content, list), content
    return content


def copied_content(redis: RespConnection, name: str | bytes, now_ms: int) -> Any:
    """What a copy from another server keeps exactly."""
    return without_clocks(["xinfo"], stream_content(redis, name), {b"active-time"}, now_ms)
