"""Answers that test_differential.py cannot judge, because they are random or differ on purpose."""

import pytest

from support.resp import NULL_3, NULL_ARRAY, Error, Typed

MEMBERS = [b"a", b"b", b"c", b"d"]
END_OF_9999_MS = 253_402_300_799_999


@pytest.mark.parametrize("command", ["SRANDMEMBER", "HRANDFIELD"])
def test_every_member_is_picked_and_no_other(redis, key, command):
    redis(*(["SADD", key, *MEMBERS] if command == "SRANDMEMBER" else ["HSET", key, *sorted(MEMBERS * 2)]))
    assert set(redis.pipeline([[command, key]] * 200)) == set(MEMBERS)
    assert set(redis(command, key, -200)) == set(MEMBERS)
    for picked in redis.pipeline([[command, key, 3]] * 20):
        assert len(set(picked) & set(MEMBERS)) == len(picked) == 3


def test_spop_removes_what_it_answers(redis, key):
    redis("SADD", key, *MEMBERS)
    popped = [redis("SPOP", key), *redis("SPOP", key, 2)]
    assert sorted(popped + redis("SMEMBERS", key)) == MEMBERS


def test_repetitions_have_a_limit(redis, key):
    redis("HSET", key, "a", 1)
    assert len(redis("HRANDFIELD", key, -100_000)) == 100_000
    for count in (-100_001, -9223372036854775807):
        assert "may be 100000" in redis("HRANDFIELD", key, count).text


def test_a_count_whose_double_overflows_is_refused(redis, key):
    assert redis("HRANDFIELD", key, 2**62, "WITHVALUES") == Error("ERR value is out of range")


def test_members_of_a_small_set_of_integers_come_in_numeric_order_and_in_one_page(redis, key):
    members = [b"%d" % number for number in range(128)]
    redis("SADD", key, *members)
    assert redis("SSCAN", key, 0, "COUNT", 10) == [b"0", members]


def test_a_rank_comes_with_its_score(redis, key):
    assert redis("ZADD", key, 0.1, "a", 2, "b") == 2
    commands = [[name, key, member, "WITHSCORE"] for name in ("ZRANK", "ZREVRANK") for member in "ac"]
    assert redis.pipeline(commands) == [[0, b"0.1"], NULL_ARRAY, [1, b"0.1"], NULL_ARRAY]
    redis("HELLO", 3)
    assert redis.pipeline(commands[:2]) == [[0, Typed(",", "0.1")], NULL_3]


def test_scores_have_the_digits_of_redis_7_2(redis, key):
    texts = ["0.1", "0.30000000000000004", "-1234.5678", "1000000000000000", "0.00001", "1e-7", "1e+30", "-inf"]
    for text in texts:
        assert redis.pipeline([["ZADD", key, text, "a"], ["ZSCORE", key, "a"]])[1] == text.encode()


def test_scores_keep_the_notation_of_earlier_releases(redis, key):
    """Redis 7.2 writes the first as 1.7000000001234567e+9, which JavaScript's parseInt reads as 1."""
    for text in ["1700000000.1234567", "0.0001234", "4611686018427387904", "9.223372036854776e+18", "1e+23"]:
        assert redis.pipeline([["ZADD", key, text, "a"], ["ZSCORE", key, "a"]])[1] == text.encode()


@pytest.mark.usefixtures("owns_process")
def test_scan_gives_each_key_once_also_through_another_connection(server, connect_redis, key):
    """Beside other tests' long scripts, a cluster's processes do not share cursors. tests/cluster/servers has that
    case."""
    names = sorted(f"{key}:{number}".encode() for number in range(2500))
    assert connect_redis(server)("MSET", *(word for name in names for word in (name, 1))) == "OK"
    cursor, pages = 0, []
    while cursor != b"0":
        cursor, page = connect_redis(server)("SCAN", cursor, "MATCH", f"{key}:*", "COUNT", 1000)
        pages.append(page)
    assert [len(page) for page in pages] == [1000, 1000, 500]
    assert [name for page in pages for name in page] == names


def test_dbsize_counts_the_live_keys_of_its_database(start_server, connect_redis):
    redis = connect_redis(start_server("--redis-port", "0"))
    redis.pipeline([["MSET", "a", 1, "b", 1, "c", 1], ["DEL", "a"], ["MOVE", "b", 1], ["SET", "d", 1, "PXAT", 1]])
    assert redis.pipeline([["DBSIZE"], ["SELECT", 1], ["SADD", "s", 1, 2], ["DBSIZE"]]) == [1, "OK", 2, 2]


def test_a_key_expires_in_the_year_9999_at_the_latest(redis, key):
    far = 1_798_321_234_000  # It is in milliseconds, where seconds were meant.
    for name, *words in (
        ("PEXPIREAT", END_OF_9999_MS),
        ("PEXPIREAT", END_OF_9999_MS + 1),
        ("PEXPIREAT", 2**63 - 1),
        ("EXPIREAT", far),
        ("EXPIREAT", 2**63 // 1000),
        ("EXPIRE", far),
        ("PEXPIRE", far * 1000),
        ("SET", 1, "EX", far),
        ("SET", 1, "PXAT", 2**63 - 1),
        ("SETEX", far, 1),
        ("PSETEX", far * 1000, 1),
        ("GETEX", "EXAT", far),
    ):
        answers = redis.pipeline([("SET", key, 0), (name, key, *words), ("PEXPIRETIME", key)])
        assert answers[2] == END_OF_9999_MS, (name, words, answers)
    assert redis("EXPIREAT", key, 2**63 // 1000 + 1) == Error("ERR invalid expire time in 'expireat' command")


def test_a_set_with_a_time_that_has_passed_deletes(redis, key):
    assert redis.pipeline([["SET", key, 1], ["SET", key, 2, "EXAT", 1, "GET"], ["EXISTS", key]]) == ["OK", b"1", 0]


def test_smove_does_not_touch_a_target_that_has_the_member(redis, key):
    source = f"{key}:source"
    redis.pipeline([["SADD", key, "a"], ["SADD", source, "a"], ["WATCH", key], ["SMOVE", source, key, "a"]])
    assert redis.pipeline([["MULTI"], ["EXISTS", source], ["EXEC"]]) == ["OK", "QUEUED", [0]]
