"""The limits of bitmaps, HyperLogLogs, places, SORT and LCS, and what they do with damaged values."""

import math
from random import Random

import pytest

from support.resp import NULL, RespConnection
from support.resp_checks import MiB, assert_error

TOO_MUCH = "ERR the command exceeded its limit"
SPARSE = b"HYLL\x01" + bytes(11)
DENSE = b"HYLL\x00" + bytes(11)
ALL_ZEROS = b"\x7f\xff"
DENSE_REGISTER_BYTES = 12_288
DAMAGED = {
    "no-header": (b"HYLL", "WRONGTYPE"),
    "unknown-encoding": (b"HYLL\x02" + bytes(11) + ALL_ZEROS, "WRONGTYPE"),
    "short-dense": (DENSE + bytes(DENSE_REGISTER_BYTES - 1), "WRONGTYPE"),
    "long-dense": (DENSE + bytes(DENSE_REGISTER_BYTES + 1), "WRONGTYPE"),
    "no-runs": (SPARSE, "INVALIDOBJ"),
    "half-a-run": (SPARSE + b"\x7f", "INVALIDOBJ"),
    "too-few-registers": (SPARSE + b"\x7f\xfe", "INVALIDOBJ"),
    "values-beyond-the-end": (SPARSE + b"\x7f\xfe\x83", "INVALIDOBJ"),
    "many-registers": (SPARSE + ALL_ZEROS * 140_000 + b"\x80", "INVALIDOBJ"),
}


@pytest.mark.slow
def test_a_bitmap_ends_at_the_limit_of_values(redis: RespConnection, key: str, value_max: int) -> None:
    last = 8 * value_max - 1
    for words in (("SETBIT", key, last + 1, 1), ("BITFIELD", key, "SET", "u8", 0, 1, "SET", "u2", last, 1)):
        assert_error(redis(*words), f"ERR the value would have {value_max + 1} bytes", "--value-max")
    assert_error(redis("SETBIT", key, 2**32 - 1, 1), f"ERR the value would have {512 * MiB} bytes")
    assert redis.pipeline([("GETBIT", key, 2**32 - 1), ("BITFIELD", key, "GET", "i64", 2**32 - 1)]) == [0, [0]]
    assert redis("EXISTS", key) == 0
    assert redis.pipeline([("SETBIT", key, last, 1), ("BITPOS", key, 1), ("BITCOUNT", key)]) == [0, last, 1]
    inverted = redis.pipeline([("BITOP", "NOT", key, key), ("BITPOS", key, 0), ("BITCOUNT", key)])
    assert inverted == [value_max, last, last]
    assert redis("DEL", key) == 1


@pytest.mark.parametrize(("value", "error"), DAMAGED.values(), ids=DAMAGED)
def test_a_damaged_hyperloglog_is_refused_and_stays(redis: RespConnection, key: str, value: bytes, error: str) -> None:
    sound = f"{key}:sound"
    assert redis.pipeline([("SET", key, value), ("PFADD", sound, "a")]) == ["OK", 1]
    for words in (("PFADD", key, "a"), ("PFCOUNT", sound, key), ("PFMERGE", key, sound), ("PFMERGE", sound, key)):
        assert_error(redis(*words), error)
    assert redis.pipeline([("GET", key), ("PFCOUNT", sound)]) == [value, 1]


def test_a_hyperloglog_is_counted_from_its_registers(redis: RespConnection, key: str) -> None:
    with_wrong_cache = b"HYLL\x01\x00\x00\x00" + (99).to_bytes(8, "little") + ALL_ZEROS
    assert redis.pipeline([("SET", key, with_wrong_cache), ("PFCOUNT", key)]) == ["OK", 0]
    full = DENSE + b"\xff" * DENSE_REGISTER_BYTES
    assert redis.pipeline([("SET", key, full), ("PFCOUNT", key), ("PFADD", key, "a")]) == ["OK", 2**63 - 1, 0]


def test_lcs_has_a_limit_of_pairs(redis: RespConnection, key: str) -> None:
    other = f"{key}:other"
    assert redis("MSET", key, "ab" * 2000, other, "ba" * 2000) == "OK"
    assert redis.pipeline([("LCS", key, other, "LEN"), ("APPEND", key, "a")]) == [3999, 4001]
    assert_error(redis("LCS", key, other), "ERR the product of both lengths is 16004000, but LCS allows 16000000")


def test_sort_reads_a_large_list_with_its_weights(redis: RespConnection, key: str) -> None:
    numbers = range(3000)
    assert redis("RPUSH", key, *numbers) == len(numbers)
    assert redis("MSET", *(word for number in numbers for word in (f"{key}:{number}", -number))) == "OK"
    assert redis("SORT_RO", key, "BY", f"{key}:*", "LIMIT", 1, 2, "GET", f"{key}:*") == [b"-2998", b"-2997"]
    assert redis("SORT", key, "BY", f"{key}:*", "STORE", key) == len(numbers)
    assert redis("LRANGE", key, 0, -1) == [b"%d" % number for number in reversed(numbers)]


@pytest.mark.slow
def test_sort_cannot_multiply_its_result_without_bound(redis: RespConnection, key: str) -> None:
    result = f"{key}:result"
    assert redis.pipeline([("RPUSH", key, *range(5000)), ("SET", result, "before")]) == [5000, "OK"]
    patterns = ["GET", "#"] * 50_000
    assert_error(redis("SORT_RO", key, *patterns), TOO_MUCH)
    assert_error(redis("SORT", key, *patterns, "STORE", result), TOO_MUCH)
    assert redis("GET", result) == b"before"


def test_sort_stores_nothing_after_a_wrong_weight(redis: RespConnection, key: str) -> None:
    redis.pipeline([("SADD", key, "a", "b"), ("SET", f"{key}:a", "heavy")])
    assert_error(redis("SORT", key, "BY", f"{key}:*", "STORE", key), "ERR One or more scores can't be converted")
    assert redis("SORT", key, "BY", "nosort", "GET", f"{key}:*") == [b"heavy", NULL]


def kilometres_between(a: tuple[float, float], b: tuple[float, float]) -> float:
    (east_a, north_a), (east_b, north_b) = (map(math.radians, point) for point in (a, b))
    along = math.cos(north_a) * math.cos(north_b) * math.sin((east_b - east_a) / 2) ** 2
    return 2 * 6372.797560856 * math.asin(math.sqrt(min(1, math.sin((north_b - north_a) / 2) ** 2 + along)))


def test_a_search_finds_places_at_the_edges_of_the_map(redis: RespConnection, key: str, seeded: Random) -> None:
    def point() -> tuple[float, float]:
        east = seeded.choice([180, -180, seeded.uniform(170, 180), seeded.uniform(-180, 180)])
        return east, seeded.choice([85.05112878, -85.05112878, seeded.uniform(80, 85), seeded.uniform(-85, 85)])

    places = {b"%d" % number: point() for number in range(400)}
    assert redis("GEOADD", key, *(word for name, at in places.items() for word in (*at, name))) == len(places)
    for radius in [1, 100, 1000, 5000, 15_000, math.inf] * 5:
        centre = point()
        search = ("GEOSEARCH", key, "FROMLONLAT", *centre, "BYRADIUS", radius, "km")
        found, some = redis.pipeline([search, (*search, "COUNT", 3, "ANY")])
        # A stored place has moved by less than a metre.
        margins = {name: radius - kilometres_between(centre, at) for name, at in places.items()}
        wrong = [name for name, margin in margins.items() if abs(margin) > 0.01 and (name in found) != (margin > 0)]
        assert wrong == [], search
        assert len(set(found)) == len(found)
        assert len(some) == min(3, len(found)) and set(some) <= set(found)


def test_any_score_is_a_place(redis: RespConnection, key: str) -> None:
    scores = ["-inf", -1, 0.5, 2**52, 2**53 + 2, 1e300, "inf"]
    assert redis("ZADD", key, *(word for score in scores for word in (score, score))) == len(scores)
    for east, north in redis("GEOPOS", key, *scores):
        assert abs(float(east)) <= 180 and abs(float(north)) < 85.06
    assert [len(text) for text in redis("GEOHASH", key, *scores)] == [11] * len(scores)
    assert b"inf" not in redis("GEOSEARCH", key, "FROMMEMBER", "inf", "BYBOX", "inf", "inf", "m")
