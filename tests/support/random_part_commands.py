"""Random commands that read or edit a part of a string of about the given size."""

from random import Random
from typing import Any

Command = list[Any]


def any_offset(random: Random, size: int) -> int:
    return random.choice([random.randrange(size), size + random.randrange(-20, 40), random.randrange(20)])


def read_of_part(random: Random, key: str, size: int) -> Command:
    first, last = sorted(any_offset(random, size) for _ in range(2))
    forms: list[Command] = [
        ["strlen", key],
        ["getrange", key, first, first + 50],
        ["getrange", key, first, -1],
        ["getbit", key, 8 * first + 3],
        ["bitcount", key, first, last],
        ["bitpos", key, random.randrange(2), first],
        ["bitfield_ro", key, "get", "i64", 8 * last + 5],
    ]
    return random.choice(forms)


def command_on_part(random: Random, key: str, size: int) -> Command:
    offset = any_offset(random, size)
    bit, other_bit = (8 * any_offset(random, size) + random.randrange(8) for _ in range(2))
    part = random.choice([b"x", "é".encode(), "€€".encode(), random.randbytes(9)])
    forms: list[Command] = [
        ["append", key, part],
        ["setrange", key, offset, part],
        ["setbit", key, bit, random.randrange(2)],
        ["bitfield", key, "incrby", "u13", bit, 77, "get", "i64", other_bit, "get", "u8", bit + 9],
        ["bitfield", key, "set", "i7", bit, -3, "overflow", "fail", "incrby", "u2", other_bit, 2],
        ["expire", key, 90_000],
        read_of_part(random, key, size),
    ]
    return random.choice(forms)
