"""A long key has two names: the one that it was given, and the shorter one that KEYS shows."""

from support.resp import Error, RespConnection


def both_names(redis: RespConnection, key: str, command: str) -> tuple[str, bytes]:
    long = key + "x" * 2000
    redis(command, long, "a")
    (short,) = redis("KEYS", f"{key}*")
    assert len(short) < len(long)
    return long, short


def test_rename_to_the_other_name_keeps_the_key(redis: RespConnection, key: str) -> None:
    long, short = both_names(redis, key, "SET")
    assert redis.pipeline([("RENAME", short, long), ("RENAMENX", long, short), ("GET", long)]) == ["OK", 0, b"a"]


def test_smove_to_the_other_name_keeps_the_member(redis: RespConnection, key: str) -> None:
    long, short = both_names(redis, key, "SADD")
    assert redis.pipeline([("SMOVE", short, long, "a"), ("SMEMBERS", long)]) == [1, [b"a"]]


def test_copy_to_the_other_name_is_refused(redis: RespConnection, key: str) -> None:
    long, short = both_names(redis, key, "SET")
    assert redis("COPY", short, long, "REPLACE") == Error("ERR source and destination objects are the same")
