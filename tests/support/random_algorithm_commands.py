"""Random commands on bitmaps, HyperLogLogs and places, and for SORT and LCS.

No answer may depend on Redis's internal order. So no two places are equally far from a third, texts to sort by are all
different, and the order of a set is never kept.
"""

from dataclasses import dataclass
from random import Random
from typing import Any

from support.random_commands import RandomCommands, forms_of

Command = list[Any]

ELEMENTS = [*map(str, range(-3, 150)), "1.5", "1e1", "007", ""]
WORDS = {
    "bitmap": ["a", "a", "a", "b", "b", "c", "absent", "hash"],
    "target": ["a", "b", "c"],
    "bytes": [b"", b"\x00", b"\xff", b"\xff" * 19, b"\x00" * 17 + b"\x10", b"\xff" * 16 + b"\xfe", "foobar", "12"],
    "bit": [0, 1],
    "position": [0, 1, 2, 7, 8, 9, 63, 64, 65, 130, 1000, -1, -2, -8, -9, -65, -1000],
    "bit_offset": [0, 1, 7, 8, 13, 63, 64, 100, 200],
    "bit_unit": ["bit", "BYTE"],
    "operation": ["and", "OR", "xor"],
    "field": ["u1", "i1", "u4", "i5", "u8", "i8", "u16", "i32", "u63", "i63", "i64"],
    "field_offset": [0, 1, 7, 8, 61, 100, "#0", "#1", "#3"],
    "number": [0, 1, -1, 15, 16, 127, 128, -128, -129, 255, 256, 2**31, -(2**31), 2**61, -(2**61)],
    "overflow": ["wrap", "SAT", "fail"],
    "counter": ["a", "a", "b", "b", "c", "c", "hash", "text"],
    "sortable": ["list", "list", "set", "zset"],
    "element": ELEMENTS,
    "order": ["asc", "desc", "DESC"],
    "first": [0, 0, 1, 3, 100, -1],
    "amount": [0, 1, 5, 1000, -1],
    "weight": ["weight:*", "object:*->weight", "absent:*"],
    "shown": ["#", "weight:*", "name:*", "object:*->weight", "object:*->", "object:*->absent", "object:*", "plain"],
    "places": ["a", "a", "a", "a", "b", "absent", "hash"],
    "place": [f"place-{number}" for number in range(60)],
    "unit": ["m", "km", "KM", "ft", "mi"],
    "detail": ["withdist", "withcoord", "WITHHASH"],
    "some": [1, 3, 100],
}


@dataclass(frozen=True)
class Family:
    forms: str
    last_looks: str


FAMILIES = {
    "bitmaps": Family(
        """
        set <target> <bytes> | del <target> | expireat <target> 4102444800 | get <target> | expiretime <target>
        setbit <target> <bit_offset> <bit> | setbit hash 0 1 | getbit <bitmap> <bit_offset> | bitcount <bitmap>
        bitcount <bitmap> <position> <position> [<bit_unit>] | bitpos <bitmap> <bit> [<position>]
        bitpos <bitmap> <bit> <position> <position> [<bit_unit>] | bitop <operation> <target> {<bitmap>}
        bitop not <target> <bitmap> | bitfield <target> {<field_step>} | bitfield <target> {<field_step>}
        bitfield_ro <bitmap> {get <field> <field_offset>} | bitfield <bitmap>
        """,
        "get a | get b | get c",
    ),
    "hyperloglogs": Family(
        """
        pfadd <target> {<element>} | pfadd <counter> | pfadd <counter> <crowd> | pfcount <counter> | del <target>
        pfcount {<counter>} | pfmerge <counter> [<counter>] [<counter>] | expireat <target> 4102444800
        expiretime <target> | type <target>
        """,
        "pfcount a | pfcount b | pfcount c | get text",
    ),
    "subsequences": Family(
        """
        set <target> <letters> | set <target> <letters> | lcs <bitmap> <bitmap> [len]
        lcs <target> <target> idx [minmatchlen <first>] [withmatchlen]
        """,
        "get a",
    ),
    "sorting": Family(
        """
        rpush list {<element>} | rpush list <elements> | ltrim list 0 150 | sadd set <elements> | del <sortable>
        zadd zset {<first> <element>} | set <weight_key> <number> | hset <object_key> weight <number>
        sort <sortable> <sorting> | sort_ro <sortable> <sorting> [get <shown>] [get <shown>]
        sort <sortable> <sorting> {get <shown>} | sort <sortable> <sorting> [get <shown>] [get <shown>] store result
        sort list <sorting> store list | sort list by nosort [<order>] [limit <first> <amount>] [get <shown>]
        sort zset by nosort [<order>] [limit <first> <amount>] | sort set by nosort [<order>] store result
        lrange result 0 -1 | expireat result 4102444800 | expiretime result | sort text | sort hash | sort absent
        """,
        "lrange list 0 -1 | lrange result 0 -1",
    ),
    "places": Family(
        """
        geoadd a {<point> <place>} | geoadd a {<point> <place>} | geoadd b [nx] [ch] {<point> <place>}
        geoadd a xx [ch] {<point> <place>} | geopos <places> {<place>} | geohash <places> {<place>}
        geodist <places> <place> <place> [<unit>] | geosearch <places> <centre> <area> <selection> [<detail>] [<detail>]
        geosearch <places> <centre> <area> {<detail>} | geosearchstore result <places> <centre> <area> <selection>
        geosearchstore result <places> <centre> <area> storedist | zrange result 0 -1 withscores
        georadius <places> <point> <radius> <selection> [<detail>] | georadius_ro <places> <point> <radius> [<detail>]
        georadius <places> <point> <radius> <selection> store result | georadius a <point> <radius> storedist result
        georadiusbymember <places> <place> <radius> [<detail>] | georadiusbymember a <place> <radius> store result
        georadiusbymember_ro <places> <place> <radius> <selection> | geosearchstore b b <centre> <area>
        """,
        "zrange a 0 -1 withscores | zrange b 0 -1 withscores",
    ),
}


class AlgorithmCommands(RandomCommands):
    def __init__(self, random: Random, family: Family) -> None:
        super().__init__(random, [])
        self.family = family

    def setup(self) -> list[Command]:
        names = [word for element in ELEMENTS for word in (f"name:{element}", f"n{element[::-1]}")]
        return [["hset", "hash", "f", "v"], ["set", "text", "words"], ["mset", *names]]

    def next(self) -> Command:
        return list(self.of(forms_of(self.family.forms)))

    def look_at_everything(self) -> list[Command]:
        return [form.split() for form in forms_of(self.family.last_looks)]

    def draw(self, name: str) -> Any:
        return [self.random.choice(WORDS[name])] if name in WORDS else getattr(self, name)()

    def field_step(self) -> Any:
        write = "[overflow <overflow>] {} <field> <field_offset> <number>"
        return self.of(["get <field> <field_offset>", write.format("set"), write.format("incrby")])

    def crowd(self) -> Command:
        """A few of the larger ones make a HyperLogLog dense."""
        return [self.random.randrange(10**6) for _ in range(self.random.choice([5, 50, 900]))]

    def letters(self) -> Command:
        return ["".join(self.random.choices("abc", k=self.random.randrange(30)))]

    def elements(self) -> Command:
        return self.random.sample(ELEMENTS, self.random.choice([3, 20, 140]))

    def weight_key(self) -> Command:
        return [f"weight:{self.random.choice(ELEMENTS[:12])}"]

    def object_key(self) -> Command:
        return [f"object:{self.random.choice(ELEMENTS[:12])}"]

    def sorting(self) -> Any:
        rest = "[<order>] [limit <first> <amount>]"
        return self.of([f"[alpha] {rest}", f"by <weight> {rest}", f"{rest} by name:* alpha", "by name:*"])

    def point(self) -> Command:
        """Redis misses some places near the poles. These lie on both sides of the prime meridian."""
        return [self.random.uniform(-5, 5), self.random.uniform(38, 46)]

    def radius(self) -> Command:
        return self.lengths(1)

    def lengths(self, count: int) -> Command:
        unit, metres = self.random.choice([("m", 1), ("km", 1000), ("ft", 0.3), ("MI", 1600)])
        return [*(self.random.uniform(0, 700_000) / metres for _ in range(count)), unit]

    def centre(self) -> Any:
        return self.of(["fromlonlat <point>", "frommember <place>"])

    def area(self) -> Command:
        return self.random.choice([["byradius", *self.lengths(1)], ["bybox", *self.lengths(2)]])

    def selection(self) -> Any:
        return self.of(["[<order>] [count <some>]", "<order> count 100 any"])
