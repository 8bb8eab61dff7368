"""Collections of all four types, written and read through the Redis protocol of any server."""

import math
import re
from collections.abc import Sequence

from support.doctor import Report
from support.resp import Error, RespConnection

TYPES = ("hash", "set", "list", "zset")
ADD = {"hash": "HSET", "set": "SADD", "list": "RPUSH", "zset": "ZADD"}
ODD_SCORES = (-math.inf, math.inf, 0.1, 1e300, -7.0)


def member(i: int) -> bytes:
    return b"%07d" % i + b"." * 93


def fill(redis: RespConnection, name: str | bytes, kind: str, count: int) -> None:
    """Each member has 100 bytes."""
    for first in range(0, count, 500):
        words: list[object] = []
        for i in range(first, min(first + 500, count)):
            score = ODD_SCORES[i] if i < len(ODD_SCORES) else i % 97
            words += {"hash": [i, member(i)], "zset": [score, member(i)]}.get(kind, [member(i)])
        assert not isinstance(redis(ADD[kind], name, *words), Error)


def _pairs(flat: Sequence[bytes]) -> list[tuple[bytes, bytes]]:
    return list(zip(flat[::2], flat[1::2], strict=True))


def content(redis: RespConnection, name: str | bytes) -> object:
    """The members, in their order if the type has one. None: there is no such key."""
    match redis("TYPE", name):
        case "hash":
            return dict(_pairs(redis("HGETALL", name)))
        case "set":
            return set(redis("SMEMBERS", name))
        case "list":
            return redis("LRANGE", name, 0, -1)
        case "zset":
            return [(one, float(score)) for one, score in _pairs(redis("ZRANGE", name, 0, -1, "WITHSCORES"))]
    assert redis("EXISTS", name) == 0
    return None


def page_counts(report: Report) -> tuple[int, int, int]:
    """Paged collections, pages, and pages that wait for their removal. The doctor must have found nothing wrong."""
    assert not any(name.endswith("collections") for name in report.wrong), report.printed
    numbers = re.findall(r"\d+", report.text("ok store collections"))
    assert len(numbers) == 3, report.printed
    return int(numbers[0]), int(numbers[1]), int(numbers[2])
