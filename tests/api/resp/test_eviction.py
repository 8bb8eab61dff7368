"""With a policy that evicts, `maxmemory` bounds the keys and values of one server."""

import contextlib
import random
from collections.abc import Iterable

import pytest

from support.client import Client
from support.introspection import info
from support.pubsub import MARK, messages_until_mark, subscribed
from support.resp import NULL_ARRAY, RespConnection
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, is_error
from support.server import run_to_exit
from support.wait import until
from support.watching import EventStream

LIMIT = MiB
VALUE = "v" * 1000
OOM = "OOM command not allowed when used memory > 'maxmemory'."
POLICIES = [f"allkeys-{order}" for order in ("lru", "lfu", "random")]
POLICIES += [f"volatile-{order}" for order in ("lru", "lfu", "random", "ttl")]


def limited(policy: str, size: int = LIMIT) -> tuple[str, ...]:
    return *REDIS_PORT, "--maxmemory", str(size), "--maxmemory-policy", policy


def named(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{number:05}" for number in range(count)]


def write(redis: RespConnection, names: Iterable[str], *options: object) -> None:
    names = list(names)
    for first in range(0, len(names), 50):
        assert set(redis.pipeline([("SET", name, VALUE, *options) for name in names[first : first + 50]])) == {"OK"}


def stored_bytes(redis: RespConnection) -> int:
    """Adds up the strings. An eviction meanwhile makes the sum only smaller."""
    names = redis("KEYS", "*")
    sizes = redis.pipeline([("STRLEN", name) for name in names])
    return sum(len(name) + size for name, size in zip(names, sizes, strict=True) if size)


def settle(redis: RespConnection, limit: int = LIMIT) -> None:
    """Waits until the data is within the limit, and INFO knows that."""
    until(lambda: int(info(redis, "memory")["used_memory"]) == stored_bytes(redis) <= limit, 60, "eviction has ended")


@pytest.mark.parametrize("policy", POLICIES)
def test_each_policy_keeps_the_data_at_the_limit(start_server: Start, connect_redis: Connect, policy: str) -> None:
    redis = connect_redis(start_server(*limited(policy)))
    write(redis, named("k", 4000), "EX", 3600)
    settle(redis)
    assert stored_bytes(redis) > LIMIT - 2 * len(VALUE), "no more was evicted than needed"
    figures = info(redis)
    assert (figures["maxmemory"], figures["maxmemory_policy"]) == (str(LIMIT), policy)
    until(lambda: int(info(redis, "stats")["evicted_keys"]) + redis("DBSIZE") == 4000, 20, "each key is in one figure")


@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-lfu"])
@pytest.mark.parametrize("way", ["get", "script", "http"])
def test_keys_that_are_read_stay(start_server: Start, connect_redis: Connect, policy: str, way: str) -> None:
    """The hot keys are neighbours by name, and are the oldest by their writes."""
    server = start_server(*limited(policy))
    redis, hot = connect_redis(server), named("hot", 20)
    write(redis, hot)
    with contextlib.closing(Client(server.address)) as client:
        reads = {
            "get": lambda name: redis("GET", name) == VALUE.encode(),
            "script": lambda name: redis("EVAL", "return redis.call('GET', ARGV[1])", 0, name) == VALUE.encode(),
            "http": lambda name: client.get(name).status == 200,
        }
        for turn in range(30):
            assert all(map(reads[way], hot))
            write(redis, named(f"cold{turn}-", 100))
    assert int(info(redis, "stats")["evicted_keys"]) > 1500


def test_the_soonest_expiry_goes_first(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*limited("volatile-ttl")))
    lasting = named("lasting", 300)
    write(redis, lasting, "EX", 100_000)
    write(redis, named("brief", 3000), "EX", 10_000)
    assert redis("EXISTS", *lasting) == len(lasting)


def test_keys_without_an_expiry_stay_and_then_refuse_additions(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*limited("volatile-lru"))
    redis, names = connect_redis(server), named("kept", 1200)
    write(redis, named("volatile", 900), "EX", 3600)
    answers = redis.pipeline([("SET", name, VALUE) for name in names])
    fitting = LIMIT // (len(names[0]) + len(VALUE))
    assert answers[:fitting] == ["OK"] * fitting and {answer.text for answer in answers[fitting:]} == {OOM}
    settle(redis)
    assert redis("KEYS", "*") == [name.encode() for name in names[:fitting]]

    assert_error(redis("SET", "new", VALUE, "EX", 3600), OOM)
    assert_error(redis.pipeline([("MULTI",), ("SET", "a", 1), ("RPUSH", "list", VALUE), ("EXEC",)])[-1], OOM)
    assert_error(redis.pipeline([("MULTI",), ("DEL", "new"), ("HSET", "new", "f", VALUE), ("EXEC",)])[-1], OOM)
    assert_error(redis("EVAL", "redis.call('SET', 'a', 1) redis.call('SET', 'b', ARGV[1])", 0, VALUE), OOM)
    with contextlib.closing(Client(server.address)) as client:
        assert client.put("new", VALUE.encode()).status == 503
    assert redis("EXISTS", "new", "a", "b", "list") == 0
    refused, *others = redis.pipeline([("SET", "new", VALUE), ("DEL", names[0]), ("SET", "next", VALUE)])
    assert is_error(refused, OOM) and others == [1, "OK"]


def test_workers_go_on_at_the_limit(start_server: Start, connect_redis: Connect) -> None:
    """Each of their commands makes the data grow."""
    redis, longer = connect_redis(start_server(*limited("volatile-lru"))), "a-longer-name" * 10
    redis.pipeline([("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"), ("RPUSH", "l", 1, 2, 3), ("SADD", "set", 1, 2)])
    for value in VALUE, "v":
        while not is_error(redis("XADD", "s", "*", "job", value), OOM):
            pass
    pop_and_note = "local job = redis.call('RPOP', 'l') redis.call('HSET', 'active', job, ARGV[1]) return job"
    assert len(redis("XREADGROUP", "GROUP", "g", "worker", "COUNT", 50, "BLOCK", 1000, "STREAMS", "s", ">")[0][1]) == 50
    assert len(redis("XAUTOCLAIM", "s", "g", longer, 0, 0)[1]) == 50
    assert redis("BLMOVE", "l", longer, "LEFT", "LEFT", 1) == b"1"
    assert redis("SMOVE", "set", "other" + longer, 1) == 1
    assert redis("EVAL", pop_and_note, 0, VALUE) == b"3"
    popped, refused = redis.pipeline([("RPOP", "l"), ("SET", "new", VALUE)])
    assert popped == b"2" and is_error(refused, OOM)


def test_a_value_above_the_limit_is_refused_and_evicts_nothing(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*limited("allkeys-lru")))
    write(redis, named("k", 500))
    assert_error(redis("SET", "k00000", "v" * LIMIT), OOM)
    assert_error(redis.pipeline([("MULTI",), ("DEL", "k00000"), ("SET", "k", "v" * 2 * LIMIT), ("EXEC",)])[-1], OOM)
    assert (redis("DBSIZE"), redis("GET", "k00000")) == (500, VALUE.encode())
    assert info(redis, "stats")["evicted_keys"] == "0"


def test_collections_count_with_their_pages_and_go_whole(start_server: Start, connect_redis: Connect) -> None:
    redis, names = connect_redis(start_server(*limited("allkeys-lru"))), named("list", 30)
    for name in names:
        assert redis("RPUSH", name, *[VALUE] * 100) == 100
    until(lambda: redis("DBSIZE") == 10, 60, "ten lists are left")
    assert {len(redis("LRANGE", name, 0, -1)) for name in names} == {0, 100}


def test_an_eviction_is_a_delete_for_all_who_follow_the_key(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*limited("allkeys-lru"))
    redis, watcher, tracker, subscriber = (connect_redis(server) for _ in range(4))
    assert redis.pipeline([("CONFIG", "SET", "notify-keyspace-events", "Eeg"), ("SET", "old", 1)]) == ["OK", "OK"]
    subscribed(subscriber, "PSUBSCRIBE", "__key*", MARK)
    assert watcher("WATCH", "old") == "OK"
    tracker.pipeline([("HELLO", 3), ("CLIENT", "TRACKING", "on"), ("GET", "old")])
    with contextlib.closing(EventStream(server.address, "prefix=old")) as stream:
        write(redis, named("k", 4000))
        event = stream.next()
    assert (event.kind, event.data["key"]) == ("delete", "old")
    assert watcher.pipeline([("MULTI",), ("SET", "other", 1), ("EXEC",)])[-1] == NULL_ARRAY
    assert "invalidate" in repr(tracker.read())
    events = [tuple(message[2:]) for message in messages_until_mark(subscriber, redis)]
    assert (b"__keyevent@0__:evicted", b"old") in events and {one[0] for one in events} == {b"__keyevent@0__:evicted"}


def test_config_set_changes_both_settings_or_none(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT))
    write(redis, named("k", 3000))
    assert_error(redis("CONFIG", "SET", "maxmemory", "1mb", "maxmemory-policy", "oldest"), "ERR CONFIG SET failed")
    assert_error(redis("CONFIG", "SET", "maxmemory", "much"), "ERR CONFIG SET failed", "must be a memory value")
    assert redis("CONFIG", "GET", "maxmemory", "maxmemory-policy")[1::2] == [b"0", b"noeviction"]

    assert redis("CONFIG", "SET", "maxmemory", "1mb") == "OK"
    write(redis, named("without a policy", 100))
    assert redis("DBSIZE") == 3100
    assert redis("CONFIG", "SET", "maxmemory-policy", "ALLKEYS-LFU") == "OK"
    assert redis("CONFIG", "GET", "maxmemory", "maxmemory-policy")[1::2] == [b"1048576", b"allkeys-lfu"]
    settle(redis)
    assert_error(redis("CLIENT", "NO-TOUCH", "on"), "ERR NO-TOUCH")
    assert redis("CONFIG", "SET", "maxmemory", 0) == "OK"
    before = redis("DBSIZE")
    write(redis, named("without a limit", 2000))
    assert redis("DBSIZE") == before + 2000


def test_a_first_start_above_the_limit_needs_a_confirmation(start_server: Start, connect_redis: Connect) -> None:
    old = start_server(*REDIS_PORT)
    write(connect_redis(old), named("k", 3000))
    old.stop()
    code, log = run_to_exit("serve", "--port", "0", "--data", str(old.data), *limited("allkeys-lru"), seconds=120)
    assert code != 0 and "3018000 bytes" in log and "--evict-existing" in log

    larger = start_server(*limited("allkeys-lru", 3018000), data=old.data)
    assert connect_redis(larger)("DBSIZE") == 3000
    larger.stop()
    start_server(*REDIS_PORT, data=old.data).stop()
    confirmed = start_server(*limited("allkeys-lru", 2 * LIMIT), "--evict-existing", data=old.data)
    settle(connect_redis(confirmed), 2 * LIMIT)
    confirmed.kill()
    settle(connect_redis(start_server(*limited("allkeys-lru"), data=old.data)))


def test_a_sql_store_refuses_the_settings(owns_process: None) -> None:
    code, log = run_to_exit("serve", "--store", "postgres://127.0.0.1:1/none", "--maxmemory", "1GiB")
    assert code == 2 and "only for the embedded store" in log


def random_command(seeded: random.Random) -> tuple[object, ...]:
    name, other = (f"k{seeded.randrange(40)}" for _ in range(2))
    value = "v" * seeded.choice([1, 50, 5000])
    flush_between = "redis.call('SET', ARGV[1], 1) redis.call('FLUSHDB') redis.call('SET', ARGV[2], 2)"
    return seeded.choices(
        *zip(
            (("SET", name, value), 20),
            (("SET", name, value, "PX", seeded.choice([1, 5, 10_000_000])), 20),
            (("APPEND", name, value), 5),
            (("RPUSH", name, *[value] * 20), 10),
            (("LTRIM", name, 30, -1), 3),
            (("HSET", name, other, value), 5),
            (("DEL", name, other), 8),
            (("RENAME", name, other), 5),
            (("COPY", name, other, "DB", seeded.randrange(3), "REPLACE"), 5),
            (("PEXPIRE", name, seeded.choice([1, 10_000_000])), 5),
            (("PERSIST", name), 3),
            (("SELECT", seeded.randrange(3)), 5),
            (("FLUSHDB",), 0.3),
            (("EVAL", flush_between, 0, name, other), 0.3),
            strict=True,
        )
    )[0]


def test_the_counts_follow_every_kind_of_write(
    start_server: Start, connect_redis: Connect, seeded: random.Random
) -> None:
    """A list is the judge of the numbers, and a new count after a restart that of the bytes."""
    server = start_server(*limited("allkeys-lru", 1000 * MiB), "--redis-allow-flush")
    writer, reader = connect_redis(server), connect_redis(server)
    for _ in range(150):
        writer.pipeline([random_command(seeded) for _ in range(seeded.choice([1, 5, 40]))])
        _, before, count, after = reader.pipeline(
            [("SELECT", seeded.randrange(3)), ("KEYS", "*"), ("DBSIZE",), ("KEYS", "*")]
        )
        assert len(before) >= count >= len(after), "only expiries can happen in between"

    def figures(redis: RespConnection) -> tuple[object, ...]:
        found = info(redis, "memory", "keyspace")
        return found["used_memory"], *(found.get(f"db{number}", "").partition(",avg")[0] for number in range(3))

    # The sweep goes in the order of time. Its first turn only moves the entry of a key whose expiry was put off,
    # so after the second one it has released all that expired before.
    with contextlib.closing(EventStream(server.address, "prefix=last")) as stream:
        for _ in range(2):
            assert reader.pipeline([("SELECT", 0), ("SET", "last", 1, "PX", 50)]) == ["OK", "OK"]
            assert [stream.next().kind for _ in range(2)] == ["put", "expire"]
    assert reader("DEL", "last") == 0
    followed = figures(reader)
    server.stop()
    again = connect_redis(server.restart())
    until(lambda: figures(again) == followed, 30, f"the new count is {followed}")
