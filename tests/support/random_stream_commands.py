"""Random commands on streams, for the differential test, and what their answers may differ in.

Ids are given and idle times are 0 or days, so no answer depends on a clock except the times themselves.
"""

import random
from collections.abc import Iterator
from typing import Any

from support.resp import Typed

KEYS = ("s", "t", "u")
GROUPS = ("g", "g", "g", "g2", "")
CONSUMERS = ("ana", "ana", "rui", "an", "", "streams")
HIGHEST = 2**64 - 1
ODD_IDS = ("0", "0-0", "-", "+", "$", ">", "x", "1-x", "1-", "-1", "1-1-1", "+7", "007", "(", "(-", "(0-0", "1-*", "")
ODD_WORDS = ("x", "-1", "0", "1", "~", "=", "count", "limit", "maxlen", "idle", "full", "streams", "noack", "justid")
DAY_MS = 86_400_000
CLOCK_NAMES = {b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes"}
NAMES_OF_7_2 = {b"inactive", b"active-time"}

Command = list[Any]


class StreamCommands:
    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.ms = 1

    def setup(self) -> Iterator[Command]:
        """Some streams begin too large for one record."""
        for key in KEYS:
            yield from (self.xadd(key, trims=False) for _ in range(self.chance.choice([0, 3, 20, 200])))
            yield ["xgroup", "create", key, "g", 0, "mkstream"]

    def look_at_everything(self) -> Iterator[Command]:
        for key in KEYS:
            yield from (["type", key], ["xinfo", "stream", key, "full", "count", 0], ["xpending", key, "g"])

    def next(self) -> Command:
        key = self.chance.choice(KEYS)
        kinds = (self.xadd, self.entries, self.read, self.group, self.pending, self.info, self.whole_key)
        command = self.chance.choices(kinds, (8, 6, 6, 3, 8, 3, 0.4))[0](key)
        if command[0].startswith("x") and self.chance.random() < 0.1:
            at = self.chance.randrange(2, len(command) + 1)
            command[at : at + self.chance.randrange(2)] = self.maybe(self.chance.choice(ODD_WORDS), chance=0.7)
        return command

    def maybe(self, *words: Any, chance: float = 0.3) -> Command:
        return list(words) if self.chance.random() < chance else []

    def id(self) -> str:
        if self.chance.random() < 0.04:
            return self.chance.choice((*ODD_IDS, f"{HIGHEST}-{HIGHEST - 1}", f"{HIGHEST + 1}"))
        ms = max(self.ms - int(self.chance.expovariate(1 / self.chance.choice([5, 100]))), 0)
        return self.chance.choice([f"{ms}", f"{ms}-0", f"{ms}-1"])

    def ids(self) -> Command:
        return [self.id() for _ in range(self.chance.choice([1, 2, 12]))]

    def bounds(self) -> Command:
        return [self.chance.choice([end, end, self.id(), "(" + self.id()]) for end in "-+"]

    def count(self) -> int:
        return self.chance.choice([0, 1, 1, 2, 5, 50, -1])

    def trim(self) -> Command:
        rule = ["maxlen", self.chance.choice([0, 3, 30, 150, 150, 500])]
        name, threshold = self.chance.choice([rule, rule, ["minid", self.id()]])
        return [name, *self.maybe("="), threshold, *self.maybe("limit", self.count(), chance=0.05)]

    def xadd(self, key: str, trims: bool = True) -> Command:
        self.ms += self.chance.randrange(2)
        options = [*self.maybe("nomkstream", chance=0.1), *self.maybe(*self.trim(), chance=0.1)] if trims else []
        new = self.chance.choice([f"{self.ms}-*"] * 8 + [f"{self.ms}", f"{self.ms}-1", "0-*"])
        texts = ("f", "f", "", "12", b"\xff\r\n", "long" * 50)
        return ["xadd", key, *options, new, *self.chance.choices(texts, k=self.chance.choice([2, 2, 4]))]

    def entries(self, key: str) -> Command:
        state = [*self.maybe("entriesadded", self.chance.choice([0, 1000])), *self.maybe("maxdeletedid", self.id())]
        forms: list[Command] = [
            ["xlen", key],
            ["xrange", key, *self.bounds(), *self.maybe("count", self.count(), chance=0.7)],
            ["xrevrange", key, *self.bounds()[::-1], *self.maybe("count", self.count(), chance=0.7)],
            ["xdel", key, *self.ids()],
            ["xtrim", key, *self.trim()],
            ["xsetid", key, self.chance.choice([f"{self.ms}-5", self.ms // 2]), *state],
        ]
        return self.chance.choices(forms, (1, 3, 3, 3, 1, 0.5))[0]

    def read(self, key: str) -> Command:
        keys = [key, *self.maybe(self.chance.choice(KEYS))]
        count = self.maybe("count", self.count(), chance=0.9)
        if self.chance.random() < 0.3:
            return ["xread", *count, "streams", *keys, *(self.chance.choice(["$", 0, self.id()]) for _ in keys)]
        ids = [self.chance.choice([">", ">", ">", 0, self.id()]) for _ in keys]
        return ["xreadgroup", "group", *self.names(), *count, *self.maybe("noack", chance=0.1), "streams", *keys, *ids]

    def names(self) -> Command:
        return [self.chance.choice(GROUPS), self.chance.choice(CONSUMERS)]

    def group(self, key: str) -> Command:
        group, consumer = self.names()
        start = [self.chance.choice(["$", 0, self.id()]), *self.maybe("entriesread", self.chance.choice([-2, -1, 0]))]
        forms: list[Command] = [
            ["create", key, group, *start, *self.maybe("mkstream")],
            ["setid", key, group, *start],
            ["createconsumer", key, group, consumer],
            ["delconsumer", key, group, consumer],
            ["destroy", key, group],
        ]
        return ["xgroup", *self.chance.choices(forms, (4, 2, 2, 1, 0.5))[0]]

    def pending(self, key: str) -> Command:
        group, consumer = self.names()
        idle = self.chance.choice([0, 0, 0, -1, DAY_MS])
        claim = [*self.maybe("force"), *self.maybe("justid"), *self.maybe("retrycount", self.count())]
        claim += [*self.maybe("idle", 2 * DAY_MS), *self.maybe("time", self.chance.choice([-5, 1000]), chance=0.1)]
        automatic = [*self.maybe("count", self.count(), chance=0.8), *self.maybe("justid")]
        forms: list[Command] = [
            ["xack", key, group, *self.ids()],
            ["xpending", key, group],
            ["xpending", key, group, *self.maybe("idle", idle), *self.bounds(), self.count(), *self.maybe(consumer)],
            ["xclaim", key, group, consumer, idle, *self.ids(), *claim, *self.maybe("lastid", self.id(), chance=0.1)],
            ["xautoclaim", key, group, consumer, idle, self.bounds()[0], *automatic],
        ]
        return self.chance.choice(forms)

    def info(self, key: str) -> Command:
        full = ["stream", key, "full", *self.maybe("count", self.count())]
        forms: list[Command] = [["stream", key], full, ["groups", key], ["consumers", key, self.names()[0]]]
        return ["xinfo", *self.chance.choice(forms)]

    def whole_key(self, key: str) -> Command:
        other = self.chance.choice(KEYS)
        forms: list[Command] = [["del", key], ["set", key, "text", "nx"], ["llen", key], ["rename", key, other]]
        return self.chance.choice([*forms, *[["copy", key, other, "replace"]] * 3])


def in_days(milliseconds: int) -> int:
    return round(milliseconds / DAY_MS)


def _info_without_clocks(answer: Any, ignored: set[bytes], now_ms: int) -> Any:
    is_map = isinstance(answer, Typed) and answer.kind == "%"
    if not is_map and not isinstance(answer, list):
        return answer
    if not is_map and answer[:1] not in ([b"name"], [b"length"]):
        return [_info_without_clocks(item, ignored, now_ms) for item in answer]
    kept = []
    for name, value in answer.value if is_map else zip(answer[::2], answer[1::2], strict=True):
        if name == b"pending" and isinstance(value, list):
            kept.append((name, [[*one[:-2], min(in_days(now_ms - one[-2]), 9), one[-1]] for one in value]))
        elif name not in ignored:
            unclocked = name in CLOCK_NAMES or (name in NAMES_OF_7_2 and value >= 0)
            kept.append((name, None if unclocked else _info_without_clocks(value, ignored, now_ms)))
    return "map" if is_map else "array", kept


def without_clocks(command: Command, answer: Any, ignored: set[bytes], now_ms: int) -> Any:
    """Of a delivery's time, only its age in days stays. XINFO also loses the `ignored` names."""
    if command[0] == "xinfo":
        return _info_without_clocks(answer, ignored, now_ms)
    if command[0] == "xpending" and len(command) > 3 and isinstance(answer, list):
        return [[one, consumer, min(in_days(idle), 9), count] for one, consumer, idle, count in answer]
    return answer
