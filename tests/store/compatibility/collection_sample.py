"""What the fixtures hold of collections: every type in every stored form, consumer groups, and unconfirmed pops."""

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from compatibility.recorded import WRITTEN_AT
from support.resp import Error, RespConnection, Typed
from support.server import Server

Command = Sequence[Any]

TYPES = ("hash", "set", "list", "zset", "stream")
# A collection is paged above 128 members. The deep ones are written with small pages, so their trees have more levels.
LENGTHS = {"flat": 8, "paged": 140, "deep": 60}
SMALL_PAGES = "--page-size", "128"
OTHER_DATABASE = 5
# Each place has one collection of every type.
PLACES = [(0, "flat"), (0, "paged"), (0, "deep"), (OTHER_DATABASE, "flat"), (OTHER_DATABASE, "paged")]
PAGED_COUNT = len(TYPES) * sum(form != "flat" for _, form in PLACES)
# The other database expires then. That is far away, because the tests read SQL tables with the real clock.
EXPIRY_HOURS = 90 * 365 * 24
POPS = [
    (0, "BLPOP", "flat list"),
    (0, "BRPOP", "paged list"),
    (0, "BZPOPMIN", "paged zset"),
    (OTHER_DATABASE, "BLPOP", "only job"),
]
# Each entry has the command that writes, and the command that reads.
OTHERS: list[tuple[Command, Command]] = [
    (["RPUSH", "only job", "job"], ["LRANGE", "only job", 0, -1]),
    (["SETBIT", "bitmap", 70, 1], ["BITPOS", "bitmap", 1]),
    (["PFADD", "hyperloglog", *range(50)], ["PFCOUNT", "hyperloglog"]),
    (["GEOADD", "places", -9.14, 38.72, "Lisboa"], ["GEOHASH", "places", "Lisboa"]),
    (["XGROUP", "CREATE", "empty stream", "g", "$", "MKSTREAM"], ["XINFO", "STREAM", "empty stream", "FULL"]),
]
STREAM_FIELDS = (b"length", b"last-generated-id", b"max-deleted-entry-id", b"entries-added", b"entries", b"groups")


def run(server: Server, database: int, commands: Sequence[Command]) -> list[Any]:
    """Every command must succeed."""
    with RespConnection(server.redis_address) as redis:
        answers: list[Any] = redis.pipeline([["SELECT", database], *commands])[1:]
    assert not [(command, one) for command, one in zip(commands, answers, strict=True) if isinstance(one, Error)]
    return answers


def member(number: int) -> bytes:
    return b"member %d" % number


def _creation(form: str) -> list[Command]:
    numbers = range(1, LENGTHS[form] + 1)
    return [
        ["HSET", f"{form} hash", b"\xff", "", *(word for n in numbers for word in (member(n), n))],
        ["SADD", f"{form} set", b"\xff", "", *map(member, numbers)],
        ["RPUSH", f"{form} list", *map(member, numbers), "", b"\xff"],
        ["ZADD", f"{form} zset", "inf", b"\xff", *(word for n in numbers for word in (n / 2 - 2, member(n)))],
        *(["XADD", f"{form} stream", n, "job", n] for n in numbers),
        ["XGROUP", "CREATE", f"{form} stream", "workers", 0],
        ["XGROUP", "CREATE", f"{form} stream", "unused", "$"],
        ["XREADGROUP", "GROUP", "workers", "ana", "COUNT", 4, "STREAMS", f"{form} stream", ">"],
    ]


def _changes(form: str) -> list[Command]:
    """Afterwards, ana has the pending entries 2 and 4, of which 4 is deleted. rui has 3, 5 and 6."""
    return [
        ["HDEL", f"{form} hash", member(2)],
        ["SREM", f"{form} set", member(2)],
        ["LREM", f"{form} list", 1, member(2)],
        ["ZINCRBY", f"{form} zset", 0.5, member(2)],
        ["XREADGROUP", "GROUP", "workers", "rui", "COUNT", 2, "STREAMS", f"{form} stream", ">"],
        ["XACK", f"{form} stream", "workers", 1],
        ["XCLAIM", f"{form} stream", "workers", "rui", 0, 3],
        ["XDEL", f"{form} stream", 4],
        ["XGROUP", "CREATECONSUMER", f"{form} stream", "workers", "idle"],
    ]


def write_deep(server: Server) -> None:
    """They become deep only if the server runs with SMALL_PAGES."""
    run(server, 0, [*_creation("deep"), *_changes("deep")])


def write(server: Server) -> None:
    """The restart moves the first writes into tables, so that a data directory has both tables and a log."""
    places = [place for place in PLACES if place[1] != "deep"]
    for database, form in places:
        run(server, database, _creation(form))
    [*_, keys] = run(server, OTHER_DATABASE, [*(command for command, _ in OTHERS), ["KEYS", "*"]])
    expiry = WRITTEN_AT + EXPIRY_HOURS * 3600
    run(server, OTHER_DATABASE, [["EXPIREAT", key, expiry - 60] for key in keys])
    server.stop()
    server.restart()
    for database, form in places:
        run(server, database, _changes(form))
    # A later expiry gives the records of a data directory a lead.
    run(server, OTHER_DATABASE, [["EXPIREAT", key, expiry] for key in keys])
    run(server, 0, [["COPY", "paged list", "deleted"]])
    run(server, 0, [["DEL", "deleted"]])


def kill_during_hand_over(server: Server) -> None:
    """The workers stay connected and silent, so the server would confirm their pops only after 2 s."""
    with contextlib.ExitStack() as stack:
        for database, pop, key in POPS:
            worker = stack.enter_context(RespConnection(server.redis_address))
            assert worker("SELECT", database) == "OK"
            assert worker(pop, key, 0)[0] == key.encode()
        assert run(server, OTHER_DATABASE, [["EXISTS", "only job"]]) == [0]
        server.kill()


def _reads(database: int) -> Iterator[Command]:
    yield ["KEYS", "*"]
    for form in (form for number, form in PLACES if number == database):
        yield from ([name, f"{form} {kind}"] for kind in TYPES for name in ("TYPE", "PEXPIRETIME"))
        for name, kind in zip(("HLEN", "SCARD", "LLEN", "ZCARD", "XLEN"), TYPES, strict=True):
            yield [name, f"{form} {kind}"]
        yield ["HGETALL", f"{form} hash"]
        yield ["SMEMBERS", f"{form} set"]
        yield ["LRANGE", f"{form} list", 0, -1]
        yield ["ZRANGE", f"{form} zset", 0, -1, "WITHSCORES"]
        yield ["XINFO", "STREAM", f"{form} stream", "FULL", "COUNT", 0]
    if database == OTHER_DATABASE:
        yield from (read for _, read in OTHERS)
        yield ["PEXPIRETIME", "only job"]


def _as_text(answer: Any) -> str:
    if isinstance(answer, list | tuple):
        return f"[{','.join(map(_as_text, answer))}]"
    if isinstance(answer, bytes):
        return repr(answer.decode("latin-1"))
    return str(answer.value if isinstance(answer, Typed) else answer)


def _promised(name: str, answer: Any) -> Any:
    """Leaves out what depends on the stored form: the order of names, and a stream's figures about its tree."""
    if name in ("HGETALL", "XINFO"):
        pairs = list(zip(answer[::2], answer[1::2], strict=True))
        return sorted(pairs) if name == "HGETALL" else [pair for pair in pairs if pair[0] in STREAM_FIELDS]
    return sorted(answer) if name in ("KEYS", "SMEMBERS") else answer


def observe(server: Server) -> dict[str, str]:
    """Returns each read with its answer."""
    found = {}
    for database in 0, OTHER_DATABASE:
        reads = list(_reads(database))
        for read, answer in zip(reads, run(server, database, reads), strict=True):
            found[f"{database}: {' '.join(map(str, read))}"] = _as_text(_promised(read[0], answer))
    return found


def _further_work(form: str) -> list[tuple[Command, object]]:
    """Returns commands with their answers. They look up every member by name, and add enough to split pages."""
    numbers = range(3, LENGTHS[form] + 1)
    old, new = [member(n) for n in numbers], [member(n) for n in range(1000, 1150)]
    stream = f"{form} stream"
    return [
        (["HMGET", f"{form} hash", *old], [b"%d" % n for n in numbers]),
        (["HSET", f"{form} hash", *(word for name in old + new for word in (name, 0))], len(new)),
        (["SADD", f"{form} set", *old, *new], len(new)),
        (["SREM", f"{form} set", *old], len(old)),
        (["RPUSH", f"{form} list", *new], LENGTHS[form] + 1 + len(new)),
        (["LPOP", f"{form} list", 1 + len(old)], [member(1), *old]),
        (["ZRANK", f"{form} zset", old[-1]], LENGTHS[form] - 1),
        (["ZADD", f"{form} zset", *(word for name in old + new for word in (7, name))], len(new)),
        (["ZPOPMIN", f"{form} zset"], [member(1), b"-1.5"]),
        (["XADD", stream, f"{LENGTHS[form]}-*", "job", "new"], b"%d-1" % LENGTHS[form]),
        (
            ["XREADGROUP", "GROUP", "workers", "idle", "COUNT", 1, "STREAMS", stream, ">"],
            [[stream.encode(), [[b"7-0", [b"job", b"7"]]]]],
        ),
        (["XACK", stream, "workers", 1, 5], 1),
        (
            ["XAUTOCLAIM", stream, "workers", "eva", 0, 0, "JUSTID"],
            [b"0-0", [b"2-0", b"3-0", b"6-0", b"7-0"], [b"4-0"]],
        ),
    ]


def assert_usable(server: Server) -> None:
    for database, form in PLACES:
        commands, answers = zip(*_further_work(form), strict=True)
        assert run(server, database, commands) == list(answers), (database, form)
