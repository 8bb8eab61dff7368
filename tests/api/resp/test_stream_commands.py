"""What streams do beyond the answers that test_differential_streams.py compares: limits, waiting, and stored state."""

import random
import select
import time
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import create
from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error, held_bytes, signed_in
from support.server import Server
from support.streams import fill_stream, stream_content
from support.wait import until

PENDING_MAX = 100_000


def named(answer: list[Any]) -> dict[bytes, Any]:
    return dict(zip(answer[::2], answer[1::2], strict=True))


def test_ids_come_from_the_clock_and_ascend(redis: RespConnection, key: str) -> None:
    given = redis.pipeline([("XADD", key, "*", "n", number) for number in range(300)])
    ids = [tuple(map(int, one.split(b"-"))) for one in given]
    assert ids == sorted(set(ids))
    assert abs(ids[0][0] / 1000 - time.time()) < 600
    assert [entry[0] for entry in redis("XRANGE", key, "-", "+")] == given


@pytest.mark.parametrize(("size", "excess_max"), [(10, 99), (5000, 0)])
def test_approximate_trimming_keeps_a_bounded_excess(
    redis: RespConnection, key: str, size: int, excess_max: int
) -> None:
    commands = [("XADD", key, "MAXLEN", "~", 20, "*", "f", "v" * size), ("XLEN", key)] * 300
    lengths = redis.pipeline(commands)[1::2]
    assert (min(lengths[20:]), max(lengths)) == (20, 20 + excess_max)


@pytest.mark.parametrize("count", [3, 500])
def test_commands_on_keys_know_streams(redis: RespConnection, key: str, count: int) -> None:
    fill_stream(redis, key, count)
    expected = stream_content(redis, key)
    copy, moved = f"{key}-copy", f"{key}-moved"
    assert redis.pipeline([("PEXPIRE", key, 3_600_000), ("COPY", key, copy), ("RENAME", key, moved)]) == [1, 1, "OK"]
    assert stream_content(redis, moved) == expected
    assert redis.pipeline([("XTRIM", moved, "MAXLEN", 0), ("XGROUP", "DESTROY", moved, "workers")])[1] == 1
    assert redis.pipeline([("TYPE", moved), ("XLEN", moved)]) == ["stream", 0]
    assert redis("PTTL", moved) > 0
    assert redis("PTTL", copy) > 0
    assert stream_content(redis, copy) == expected
    found = redis("SCAN", 0, "MATCH", f"{key}*", "TYPE", "stream", "COUNT", 1000)[1]
    assert sorted(found) == [copy.encode(), moved.encode()]
    assert redis.pipeline([("DEL", moved), ("PEXPIRE", copy, 1)]) == [1, 1]
    until(lambda: redis("EXISTS", copy, moved) == 0, 10, "the stream expires")
    assert redis("XADD", copy, "0-1", "f", "v") == b"0-1"


def test_entries_and_names_have_limits(redis: RespConnection, key: str, value_max: int) -> None:
    half = b"v" * (value_max // 2)
    assert_error(redis("XADD", key, "*", "a", half, "b", half), "ERR", "--value-max")
    assert_error(redis("XGROUP", "CREATE", key, "g" * 1025, 0, "MKSTREAM"), "ERR", "1024 bytes")
    assert redis("EXISTS", key) == 0
    group, long = "g" * 1024, "c" * 1025
    assert redis.pipeline([("XADD", key, 1, "f", "v"), ("XGROUP", "CREATE", key, group, 0)]) == [b"1-0", "OK"]
    for command in (
        ("XGROUP", "CREATECONSUMER", key, group, long),
        ("XREADGROUP", "GROUP", group, long, "STREAMS", key, ">"),
        ("XCLAIM", key, group, long, 0, 1, "FORCE"),
        ("XAUTOCLAIM", key, group, long, 0, 0),
    ):
        assert_error(redis(*command), "ERR", "1024 bytes")
    assert redis("XINFO", "CONSUMERS", key, group) == []


@pytest.mark.slow
def test_a_consumer_that_never_acknowledges_is_stopped_alone(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    add = "for i = 1, 1001 do redis.call('xadd', KEYS[1], '*', 'f', '') end"
    read = "return #redis.call('xreadgroup', 'group', 'g', ARGV[1], 'count', 1001, 'streams', KEYS[1], '>')[1][2]"
    redis("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
    counts = [redis.pipeline([("EVAL", add, 1, "s"), ("EVAL", read, 1, "s", "lazy")])[1] for _ in range(100)]
    assert sum(counts) == PENDING_MAX
    one_more = ("COUNT", 1, "STREAMS", "s", ">")
    assert_error(redis("XREADGROUP", "GROUP", "g", "lazy", *one_more), "ERR", str(PENDING_MAX), "XACK")
    assert len(redis("XREADGROUP", "GROUP", "g", "other", *one_more)) == 1
    oldest = redis("XREADGROUP", "GROUP", "g", "lazy", "COUNT", 1, "STREAMS", "s", 0)[0][1][0][0]
    assert redis("XACK", "s", "g", oldest) == 1
    assert redis("EVAL", read, 1, "s", "lazy") == 1
    assert redis("XPENDING", "s", "g")[3] == [[b"lazy", b"100000"], [b"other", b"1"]]

    # A claim only moves an entry, so it may exceed the limit.
    taken = redis("XPENDING", "s", "g", "-", "+", 1, "other")[0][0]
    assert redis("XCLAIM", "s", "g", "lazy", 0, taken, "JUSTID") == [taken]
    assert redis("XPENDING", "s", "g")[3] == [[b"lazy", b"100001"]]
    assert_error(redis("XREADGROUP", "GROUP", "g", "lazy", *one_more), "ERR", str(PENDING_MAX), "XACK")
    until(lambda: held_bytes(server.address) == 0, 20, "pending entries take none of the client's share")
    assert redis("XGROUP", "DESTROY", "s", "g") == 1


@pytest.mark.slow
def test_only_a_consumer_with_very_many_pending_entries_needs_a_permission_to_be_deleted(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    api_key = create(tmp_path / "keys", "--allow", "read,write,delete")
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", "--value-max", "1MiB")
    redis = signed_in(connect_redis(server), api_key)
    redis("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
    for consumer in ["few"] * 5 + ["many"] * 50:
        read = ("XREADGROUP", "GROUP", "g", consumer, "STREAMS", "s", ">")
        redis.pipeline([*[("XADD", "s", "*", "f", "")] * 1000, read])
    assert redis("XGROUP", "DELCONSUMER", "s", "g", "few") == 5000
    assert_error(redis("XGROUP", "DELCONSUMER", "s", "g", "many"), "ERR", "script")
    assert redis("XPENDING", "s", "g")[0] == 50_000
    assert redis("XGROUP", "DESTROY", "s", "g") == 1


@pytest.mark.parametrize("removal", ["XDEL K 3", "XTRIM K MAXLEN 2"])
def test_the_lag_ends_when_a_group_has_passed_removed_entries(redis: RespConnection, key: str, removal: str) -> None:
    read = ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", key, ">")
    redis.pipeline([*(("XADD", key, number, "f", "v") for number in range(1, 6)), ("XGROUP", "CREATE", key, "g", 0)])
    redis.pipeline([read, read, [key if word == "K" else word for word in removal.split()], read, read])
    group = named(redis("XINFO", "GROUPS", key)[0])
    assert (group[b"last-delivered-id"], group[b"entries-read"], group[b"lag"]) == (b"5-0", 5, 0)


@pytest.mark.slow
def test_a_known_lag_is_the_number_of_unread_entries(redis: RespConnection, key: str, seeded: random.Random) -> None:
    redis("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    for number in range(1, 501):
        add = ("XADD", key, number, "f", "v")
        read = ("XREADGROUP", "GROUP", "g", "c", "COUNT", seeded.randint(1, 3), "NOACK", "STREAMS", key, ">")
        delete, trim = ("XDEL", key, seeded.randint(max(number - 6, 0), number)), ("XTRIM", key, "MAXLEN", number % 5)
        redis(*seeded.choices([add, read, delete, trim], [6, 3, 2, 1])[0])
        group = named(redis("XINFO", "GROUPS", key)[0])
        unread = len(redis("XRANGE", key, b"(" + group[b"last-delivered-id"], "+"))
        assert group[b"lag"] in (NULL, unread), number


def test_a_consumer_has_the_times_of_redis_7_2(redis: RespConnection, key: str) -> None:
    redis.pipeline([("XADD", key, 1, "f", "v"), ("XGROUP", "CREATE", key, "g", 0)])
    redis.pipeline([("XREADGROUP", "GROUP", "g", name, "STREAMS", key, ">") for name in ("busy", "late")])
    busy, late = map(named, redis("XINFO", "CONSUMERS", key, "g"))
    assert (busy[b"pending"], busy[b"inactive"]) == (1, busy[b"idle"])
    assert (late[b"pending"], late[b"inactive"]) == (0, -1)


def test_one_entry_wakes_every_reader_and_one_consumer_of_each_group(
    server: Server, connect_redis: Connect, redis: RespConnection, key: str
) -> None:
    redis.pipeline([("XGROUP", "CREATE", key, group, "$", "MKSTREAM") for group in "gh"])
    plain = [connect_redis(server) for _ in range(2)]
    for reader in plain:
        reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", f"{key}-other", key, "$", 0))
    consumers = {}
    for group, name in (("g", "first"), ("g", "second"), ("h", "first")):
        consumers[group, name] = connect_redis(server)
        consumers[group, name].send(encode("XREADGROUP", "GROUP", group, name, "BLOCK", 0, "STREAMS", key, ">"))
    until(lambda: [named(one)[b"consumers"] for one in redis("XINFO", "GROUPS", key)] == [2, 1], 20, "they wait")
    redis("XADD", key, 1, "f", "v")
    answer = [[key.encode(), [[b"1-0", [b"f", b"v"]]]]]
    assert [reader.read() for reader in (*plain, consumers["h", "first"])] == [answer] * 3
    until(lambda: redis("XPENDING", key, "g")[0] == 1, 20, "one consumer gets the entry")
    winner = redis("XPENDING", key, "g")[3][0][0].decode()
    assert consumers["g", winner].read() == answer
    assert redis("XGROUP", "DESTROY", key, "g") == 1
    assert_error(consumers["g", "second" if winner == "first" else "first"].read(), "NOGROUP")


def test_a_reader_from_the_end_gets_the_entries_that_come_later(
    server: Server, connect_redis: Connect, redis: RespConnection, key: str
) -> None:
    redis("XADD", key, "*", "when", "before")
    reader = connect_redis(server)
    reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", key, "$"))

    def is_woken() -> bool:
        redis("XADD", key, "*", "when", "later")
        return bool(select.select([reader.socket], [], [], 0)[0])

    until(is_woken, 20, "the reader answers")
    assert {entry[1][1] for entry in reader.read()[0][1]} == {b"later"}


@pytest.mark.parametrize(
    ("change", "error"), [(("DEL",), "NOGROUP"), (("PEXPIRE", 1), "NOGROUP"), (("SET", "text"), "WRONGTYPE")]
)
def test_a_consumer_stops_waiting_when_its_stream_is_gone(
    server: Server, connect_redis: Connect, redis: RespConnection, key: str, change: tuple[object, ...], error: str
) -> None:
    redis("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
    consumer = connect_redis(server)
    consumer.send(encode("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", key, ">"))
    until(lambda: redis("XINFO", "CONSUMERS", key, "g"), 20, "it waits")
    redis(change[0], key, *change[1:])
    assert_error(consumer.read(), error)


def test_nothing_waits_in_multi_or_in_a_script(redis: RespConnection, key: str) -> None:
    assert redis.pipeline([("MULTI",), ("XREAD", "BLOCK", 0, "STREAMS", key, "$"), ("EXEC",)])[-1] == [NULL_ARRAY]
    script = "return redis.call('xread', 'block', 0, 'streams', KEYS[1], '$') == false"
    assert redis("EVAL", script, 1, key) == 1


def test_deliveries_survive_a_crash(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for name, count in (("small", 3), ("large", 1000)):
        fill_stream(redis, name, count)
    expected = [stream_content(redis, name) for name in ("small", "large")]
    server.kill()
    redis = connect_redis(start_server(*REDIS_PORT, data=server.data))
    assert [stream_content(redis, name) for name in ("small", "large")] == expected
