"""What programs may rely on where two servers' answers cannot be compared, with clients that work at the same time.

docs/internals/testing.md says what the differential tests mask. Each mask has its property here.
"""

import itertools
import threading
from collections import Counter
from typing import Any

import pytest

from support.pubsub import MARK, Sides, items, messages_until_mark, subscribed
from support.resp import NULL, RespConnection
from support.resp_checks import Connect, fill, scan_pages, walk
from support.wait import until

CLIENTS = 6
sizes = pytest.mark.parametrize("size", [100, 1000], ids=["flat", "paged"])


@pytest.fixture
def redis(either: Sides, connect_redis: Connect) -> RespConnection:
    return connect_redis(either.sending)


def numbered(count: int) -> list[bytes]:
    return [b"m%05d" % number for number in range(count)]


def add(redis: RespConnection, kind: str, key: str, members: list[bytes]) -> None:
    """`kind` is the first letter of the commands. The value of a field is its name in capitals."""
    pairs = {"S": [(one,) for one in members], "H": [(one, one.upper()) for one in members]}
    words = itertools.chain(*pairs.get(kind, [(1, one) for one in members]))
    redis("HSET" if kind == "H" else f"{kind}ADD", key, *words)


def now_ms(redis: RespConnection) -> int:
    seconds, microseconds = redis("TIME")
    return int(seconds) * 1000 + int(microseconds) // 1000


def id_of(text: bytes) -> tuple[int, ...]:
    return tuple(map(int, text.split(b"-")))


# ---- times


def test_an_expiry_is_counted_by_the_clock_of_time(either: Sides, key: str) -> None:
    def check(redis: RespConnection, number: int) -> None:
        own, life = f"{key}{number}", 600_000
        for _ in range(30):
            before = now_ms(redis)
            redis("SET", own, 1, "PX", life)
            left = [redis("PTTL", own) for _ in range(3)]
            end, after = redis("PEXPIRETIME", own), now_ms(redis)
            assert before <= end - life <= after
            assert life >= left[0] >= left[1] >= left[2] >= end - after

    either.at_once(CLIENTS, check)


def test_a_key_lives_until_its_time_and_never_after(either: Sides, redis: RespConnection, key: str) -> None:
    end = now_ms(redis) + 500
    redis("SET", key, 1, "PXAT", end)

    def watch(reader: RespConnection, _: int) -> None:
        while True:
            before, lives, after = now_ms(reader), reader("EXISTS", key), now_ms(reader)
            assert before <= end if lives else after >= end
            if not lives:
                return

    either.at_once(CLIENTS, watch)


def test_only_one_claims_an_idle_entry(either: Sides, redis: RespConnection, key: str) -> None:
    redis("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    ids = redis.pipeline([("XADD", key, "*", "f", 1)] * 40)
    redis("XREADGROUP", "GROUP", "g", "dead", "STREAMS", key, ">")
    assert redis("XCLAIM", key, "g", "early", 600_000, *ids) == []
    redis("XCLAIM", key, "g", "dead", 0, *ids, "IDLE", 700_000, "JUSTID")
    claimed = either.at_once(
        CLIENTS, lambda one, name: [got for each in ids for got in one("XCLAIM", key, "g", name, 600_000, each)]
    )
    assert sorted(id_of(entry[0]) for entries in claimed for entry in entries) == [id_of(one) for one in ids]


def test_a_wait_does_not_end_early(either: Sides, key: str) -> None:
    def wait(redis: RespConnection, _: int) -> int:
        before = now_ms(redis)
        redis("BLPOP", key, 0.1)
        redis("XREAD", "BLOCK", 100, "STREAMS", key, "$")
        return now_ms(redis) - before

    assert min(either.at_once(CLIENTS, wait)) >= 198  # Each wait may be rounded to a millisecond.


# ---- random members


@sizes
@pytest.mark.parametrize("command", ["SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"])
def test_picks_are_different_members_from_everywhere(
    either: Sides, redis: RespConnection, key: str, command: str, size: int
) -> None:
    members = numbered(size)
    add(redis, command[0], key, members)
    picks = list(itertools.chain(*either.at_once(4, lambda one, _: one.pipeline([(command, key, 5)] * 100))))
    assert all(len(set(pick) & set(members)) == 5 for pick in picks)
    assert len({member for pick in picks for member in pick}) > size * 0.6
    if size > 512:  # Redis gives the picks from a small collection in their stored order.
        assert 120 < sum(pick[0] >= members[size // 2] for pick in picks) < 280


@sizes
def test_each_member_is_popped_once_in_no_order(either: Sides, redis: RespConnection, key: str, size: int) -> None:
    add(redis, "S", key, numbered(size))
    pops = list(itertools.chain(*either.at_once(CLIENTS, lambda one, _: list(iter(lambda: one("SPOP", key, 5), [])))))
    assert sorted(itertools.chain(*pops)) == numbered(size)
    assert size < 512 or sum(pop == sorted(pop) for pop in pops) < len(pops) / 2


def test_randomkey_gives_existing_keys_and_not_always_the_same(either: Sides) -> None:
    def draw(redis: RespConnection, _: int) -> list[bytes]:
        redis("SELECT", 5)
        fill(redis, numbered(50))
        return [redis("RANDOMKEY") for _ in range(30)]

    drawn = set(itertools.chain(*either.at_once(CLIENTS, draw)))
    assert drawn <= set(numbered(50)) and len(drawn) > 25


# ---- cursors and orders


@pytest.mark.parametrize("kind", ["", "S", "H", "Z"])
def test_a_walk_finds_all_that_stays_while_others_write(
    either: Sides, redis: RespConnection, key: str, kind: str
) -> None:
    staying = [key.encode() + name for name in numbered(2500)]
    add(redis, kind, key, staying) if kind else fill(redis, staying)
    has_ended = threading.Event()

    def work(one: RespConnection, number: int) -> Any:
        if number == 0:
            try:
                if kind:
                    return walk(one, f"{kind}SCAN", key, 0, "COUNT", 100)[1][:: 1 if kind == "S" else 2]
                return list(itertools.chain(*scan_pages(one, "MATCH", f"{key}*")))
            finally:
                has_ended.set()
        passing = [name + b"-%d" % number for name in staying[::20]]
        while not has_ended.is_set():
            add(one, kind, key, passing) if kind else fill(one, passing)
            one(*{"": ["DEL"], "H": ["HDEL", key]}.get(kind, [f"{kind}REM", key]), *passing)
        return None

    found = either.at_once(3, work)[0]
    assert set(staying) <= set(found)
    assert {name[: len(staying[0])] for name in found} == set(staying)


@sizes
def test_the_reads_of_a_hash_agree_on_one_order(either: Sides, redis: RespConnection, key: str, size: int) -> None:
    add(redis, "H", key, numbered(size))

    def check(one: RespConnection, number: int) -> None:
        for turn in range(10):
            add(one, "H", key, [b"new%d-%d" % (number, turn)])
            reads = [("MULTI",), ("HKEYS", key), ("HVALS", key), ("HGETALL", key), ("EXEC",)]
            fields, values, both = one.pipeline(reads)[-1]
            assert (both[::2], both[1::2]) == (fields, values)
            assert values == [field.upper() for field in fields]

    either.at_once(CLIENTS, check)


def test_a_search_without_an_order_finds_what_the_ordered_one_finds(either: Sides, key: str) -> None:
    def check(redis: RespConnection, number: int) -> None:
        search = ("GEOSEARCH", key, "FROMLONLAT", 0, 0, "BYRADIUS", 300, "km")
        for turn in range(10):
            redis("GEOADD", key, number / 2, turn / 3, f"{number}/{turn}")
            reads = [("MULTI",), search, (*search, "ASC"), (*search, "COUNT", 3, "ANY"), ("EXEC",)]
            found, ordered, some = redis.pipeline(reads)[-1]
            assert sorted(found) == sorted(ordered)
            assert len(set(some) & set(found)) == min(3, len(found))

    either.at_once(CLIENTS, check)


# ---- ids


def test_the_ids_of_a_stream_increase_and_follow_the_clock(either: Sides, redis: RespConnection, key: str) -> None:
    def append(one: RespConnection, _: int) -> list[bytes]:
        ids = []
        for _ in range(30):
            before = now_ms(one)
            ids.append(one("XADD", key, "*", "f", 1))
            assert before <= id_of(ids[-1])[0] <= now_ms(one)
        assert ids == sorted(ids, key=id_of)
        return ids

    given = sorted(itertools.chain(*either.at_once(CLIENTS, append)), key=id_of)
    assert [entry[0] for entry in redis("XRANGE", key, "-", "+")] == given


def test_approximate_trimming_keeps_the_newest_entries(either: Sides, redis: RespConnection, key: str) -> None:
    added = either.at_once(CLIENTS, lambda one, _: one.pipeline([("XADD", key, "MAXLEN", "~", 200, "*", "f", 1)] * 200))
    kept = [entry[0] for entry in redis("XRANGE", key, "-", "+")]
    assert 200 <= len(kept) <= 400
    assert kept == sorted(itertools.chain(*added), key=id_of)[-len(kept) :]


def test_a_group_delivers_each_entry_once_and_counts_its_lag(either: Sides, redis: RespConnection, key: str) -> None:
    redis("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    ids = redis.pipeline([("XADD", key, "*", "f", 1)] * 100)
    read = either.at_once(
        CLIENTS, lambda one, name: one("XREADGROUP", "GROUP", "g", name, "COUNT", 10, "STREAMS", key, ">")[0][1]
    )
    assert sorted((entry[0] for entries in read for entry in entries), key=id_of) == ids[:60]
    [group] = redis("XINFO", "GROUPS", key)
    assert dict(zip(group[::2], group[1::2], strict=True)).items() >= {b"entries-read": 60, b"lag": 40}.items()


def test_connections_have_different_ids(either: Sides) -> None:
    assert len(set(either.at_once(20, lambda redis, _: redis("CLIENT", "ID")))) == 20


# ---- messages and events


def test_all_subscribers_get_the_messages_in_the_order_of_the_writes(
    either: Sides, redis: RespConnection, connect_redis: Connect, key: str
) -> None:
    subscribers = [subscribed(connect_redis(one), "SUBSCRIBE", key, MARK) for one in (either.listening, either.sending)]
    script = "redis.call('PUBLISH', KEYS[1], redis.call('INCR', KEYS[1]))"
    either.at_once(CLIENTS, lambda one, _: [one("EVAL", script, 1, key) for _ in range(30)])
    for subscriber in subscribers:
        assert [int(message[-1]) for message in messages_until_mark(subscriber, redis)] == list(range(1, 181))


def test_events_have_the_order_of_the_writes(
    either: Sides, redis: RespConnection, connect_redis: Connect, key: str
) -> None:
    subscriber = connect_redis(either.listening)
    assert subscriber("CONFIG", "SET", "notify-keyspace-events", "K$g") == "OK"
    until(lambda: redis("CONFIG", "GET", "notify-*")[1], 20, "the other process has the setting")
    subscribed(subscriber, "SUBSCRIBE", f"__keyspace@0__:{key}", MARK)

    def toggle(one: RespConnection, _: int) -> list[Any]:
        return [answer for _ in range(30) for answer in (one("SET", key, 1, "NX"), one("DEL", key))]

    answers = Counter(itertools.chain(*either.at_once(CLIENTS, toggle)))
    assert answers["OK"] == answers[1] == 180 - answers[NULL]
    assert [items(one)[-1] for one in messages_until_mark(subscriber, redis)] == [b"set", b"del"] * answers[1]
