"""What the fixtures hold of the Redis protocol: every form of a key name, hashes, sets and a script."""

import hashlib

from support.resp import RespConnection

SCRIPT = "return redis.call('HGET', KEYS[1], ARGV[1])"
LONG_NAME = b"long:" + b"n" * 2000
# Each entry has the database, the command that writes, and the command that reads.
SAMPLE = [
    (0, ["SET", "text", "Olá"], ["GET", "text"]),
    (0, ["SET", b"binary \x00\xff name", b"\x00\xfe"], ["GET", b"binary \x00\xff name"]),
    (0, ["SET", "", "an empty name"], ["GET", ""]),
    (0, ["SET", LONG_NAME, "a long name"], ["GET", LONG_NAME]),
    (0, ["SET", "expires", "in a month", "EX", 30 * 86_400], ["PEXPIRETIME", "expires"]),
    (0, ["INCRBY", "counter", 41], ["GET", "counter"]),
    (0, ["HSET", "hash", "a", 1, b"\xff", b"\x00", "", "empty"], ["HGETALL", "hash"]),
    (0, ["HSET", "large hash", *(word for n in range(300) for word in (f"field {n}", n))], ["HGETALL", "large hash"]),
    (0, ["SADD", "set", "x", b"\x00\xff", ""], ["SMEMBERS", "set"]),
    (0, ["SADD", "large set", *range(600)], ["SMEMBERS", "large set"]),
    (0, ["SCRIPT", "LOAD", SCRIPT], ["EVALSHA", hashlib.sha1(SCRIPT.encode()).hexdigest(), 1, "hash", "a"]),
    (3, ["SET", "text", "in another database"], ["GET", "text"]),
    (3, ["SADD", b"\xfe set", "y"], ["SMEMBERS", b"\xfe set"]),
]


def write(server):
    with RespConnection(server.redis_address) as redis:
        for database, command, _ in SAMPLE:
            assert isinstance(redis.pipeline([["SELECT", database], command])[1], str | int | bytes), command


def as_json(command, answer):
    """Bytes become Latin-1 text. Collections have no order."""
    if isinstance(answer, list):
        items = [item.decode("latin-1") for item in answer]
        return dict(zip(items[::2], items[1::2], strict=True)) if command == "HGETALL" else sorted(items)
    assert isinstance(answer, int | bytes), (command, answer)
    return answer if isinstance(answer, int) else answer.decode("latin-1")


def observe(server):
    reads = [(database, read) for database, _, read in SAMPLE] + [(0, ["DBSIZE"]), (3, ["KEYS", "*"])]
    with RespConnection(server.redis_address) as redis:
        return [as_json(read[0], redis.pipeline([["SELECT", database], read])[1]) for database, read in reads]
