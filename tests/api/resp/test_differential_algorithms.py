"""Compares bitmaps, HyperLogLogs, places, SORT and LCS with those of a real Redis: the answers and the events."""

import math
import os
import re
from collections.abc import Iterator
from random import Random
from typing import Any

import pytest

from support.pubsub import MARK, Sides, messages_until_mark, own_sides, subscribed
from support.random_algorithm_commands import FAMILIES, AlgorithmCommands, Command
from support.random_commands import JUNK, forms_of
from support.random_part_commands import command_on_part, read_of_part
from support.real_redis import RealRedis, real_redis
from support.resp import Error, Typed
from support.resp_checks import PAGE_SIZES, Connect
from support.wait import until

COMMANDS = int(os.environ.get("ARMAZEM_DIFFERENTIAL_COMMANDS", "4000")) // 4
COMMANDS_OF_A_ROUND = 250
COMMANDS_AT_ONCE = 10
IN_SCRIPT = "return redis.pcall(unpack(ARGV))"
SETTING = "notify-keyspace-events"
FRACTION = re.compile(rb"-?\d+\.(\d+)(e[-+]\d+)?")

# Each of these is sent with every word left out or replaced. Those that write leave the keys of the others alone.
SPOILED_SETUP = """
set bits foobar | set other fabric | rpush list 3 1 2 | mset w:1 9 w:2 8 w:3 7
geoadd places 13.36 38.11 p 15.08 37.5 q 13.58 37.31 r
"""
SPOILED_FORMS = """
getbit bits 9 | setbit written 9 1 | bitcount bits 1 30 bit | bitpos bits 0 1 30 bit | bitop and written bits other
bitop not written bits | bitfield written get i8 #1 overflow fail set u8 3 200 incrby u4 0 9
bitfield_ro bits get u8 1 | bitfield_ro bits set u8 1 1 | lcs bits other idx minmatchlen 1 withmatchlen
lcs bits other len idx | sort list by w:* limit 1 2 get w:* desc alpha store written | sort_ro list limit 0 1 store out
geoadd added nx ch 13.5 38.5 p | geoadd added nx xx 13.5 38.5 p | geopos places p | geohash places p
geodist places p q km | georadius places 15 37 200 km withdist count 2 asc
georadius places 15 37 200 km count 9 any store written | georadius places 15 37 200 km withhash storedist written
georadius_ro places 15 37 200 km store written | georadiusbymember places p 200 km desc withcoord
georadiusbymember_ro places p 200 km asc | geosearch places frommember p bybox 400 300 km asc count 2
geosearch places fromlonlat 15 37 byradius 200 km desc | geosearch places frommember p fromlonlat 15 37 byradius 1 m
geosearch places frommember p byradius 1 m bybox 1 1 m
geosearchstore written places frommember p byradius 99 km storedist
geosearchstore written places frommember p byradius 99 km withdist | wait 0 1
"""


@pytest.fixture(scope="module")
def peer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealRedis]:
    with real_redis(tmp_path_factory.mktemp("redis")) as running:
        yield running


@pytest.fixture(scope="module", params=PAGE_SIZES.values(), ids=PAGE_SIZES)
def sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    with own_sides("--redis-allow-flush", *request.param) as made:
        yield made


def is_close(ours: Any, theirs: Any) -> bool:
    """Versions of Redis differ in the last digit of coordinates and distances."""
    if isinstance(ours, list) and isinstance(theirs, list):
        return len(ours) == len(theirs) and all(map(is_close, ours, theirs))
    if isinstance(ours, Typed) and isinstance(theirs, Typed) and ours.kind == theirs.kind == ",":
        return is_close(str(ours.value).encode(), str(theirs.value).encode())
    if isinstance(ours, bytes) and isinstance(theirs, bytes) and FRACTION.fullmatch(theirs):
        fraction = FRACTION.fullmatch(ours)
        tolerance = 1.5e-4 if fraction and len(fraction[1]) == 4 else 1e-9
        return fraction is not None and math.isclose(float(ours), float(theirs), rel_tol=1e-9, abs_tol=tolerance)
    return bool(ours == theirs)


class Twin:
    def __init__(self, sides: Sides, peer: RealRedis, connect: Connect) -> None:
        self.version = peer.version
        self.ours, self.theirs = self.both = connect(sides.sending), connect(peer)
        self.subscribers = [connect(sides.listening), connect(peer)]
        self.empty()
        for writer, subscriber in zip(self.both, self.subscribers, strict=True):
            assert writer("config", "set", SETTING, "EA") == "OK"
            subscribed(subscriber, "psubscribe", "__key*", MARK)
        other = connect(sides.listening)
        until(lambda: other("config", "get", SETTING)[1] == b"AE", 20, "the other process has the setting")

    def empty(self) -> None:
        assert [one("flushall") for one in self.both] == ["OK", "OK"]

    def events(self) -> list[list[tuple[str, bytes]]]:
        """Returns ours and theirs since the last call."""
        return [
            [(one[2].decode().partition(":")[2], one[3]) for one in messages_until_mark(subscriber, writer)]
            for subscriber, writer in zip(self.subscribers, self.both, strict=True)
        ]

    def differences(self, commands: list[Command], in_script: bool = False) -> list[str]:
        sent = [["eval", IN_SCRIPT, 0, *command] for command in commands] if in_script else commands
        return [
            f"{command!r:.500}\n    ours   {ours!r:.1000}\n    theirs {theirs!r:.1000}"
            for command, ours, theirs in zip(commands, *(one.pipeline(sent) for one in self.both), strict=True)
            if not self.is_same(command, ours, theirs)
        ]

    def is_same(self, command: Command, ours: Any, theirs: Any) -> bool:
        if isinstance(ours, Error) and isinstance(theirs, Error) and self.version > (7, 2):
            return ours.text.split()[0] == theirs.text.split()[0]
        if not command[0].startswith(("geo", "zrange")):
            return repr(ours) == repr(theirs)
        has_order = {"asc", "desc", "DESC", "count"} & set(command) or not command[0].startswith(("geos", "geor"))
        if not has_order and isinstance(ours, list) and isinstance(theirs, list):
            ours, theirs = sorted(ours, key=repr), sorted(theirs, key=repr)
        return is_close(ours, theirs)


@pytest.fixture
def twin(sides: Sides, peer: RealRedis, connect_redis: Connect) -> Twin:
    return Twin(sides, peer, connect_redis)


@pytest.mark.parametrize("family", FAMILIES)
def test_random_commands(twin: Twin, seeded: Random, family: str) -> None:
    generator = AlgorithmCommands(seeded, FAMILIES[family])
    for number in range(COMMANDS // COMMANDS_OF_A_ROUND):
        for connection in twin.both:
            connection("hello", 2 + number % 2)
        twin.empty()
        assert twin.differences(generator.setup()) == []
        twin.events()
        for _ in range(COMMANDS_OF_A_ROUND // COMMANDS_AT_ONCE):
            commands = [generator.next() for _ in range(COMMANDS_AT_ONCE)]
            if family == "sorting" and twin.version > (7, 2):  # Later versions do not sort an empty text as 0.
                commands = [["0" if word == "" else word for word in command] for command in commands]
            differences = twin.differences(commands, in_script=seeded.random() < 0.15)
            assert not differences, "\n".join(differences)
        assert twin.differences(generator.look_at_everything()) == []
        # Our BITFIELD has an event if the value has changed, and that of Redis if one of its steps has changed it.
        ours, theirs = ([event for event in events if event[0] != "setbit"] for events in twin.events())
        assert ours == theirs


@pytest.mark.parametrize("size", [4_090, 16_380, 90_000])
def test_parts_of_large_strings(twin: Twin, seeded: Random, size: int) -> None:
    """The sizes are near those at which edits are made in place, and values are lent."""
    for _ in range(3):
        assert twin.differences([["set", "text", "é" * (size // 2)], ["set", "bits", seeded.randbytes(size)]]) == []
        for _ in range(20):
            commands = [command_on_part(seeded, seeded.choice(["text", "bits"]), size) for _ in range(6)]
            differences = twin.differences(commands, in_script=seeded.random() < 0.2)
            differences += twin.differences([read_of_part(seeded, key, size) for key in ("text", "bits")])
            assert not differences, "\n".join(differences)
        assert twin.differences([["get", "text"], ["get", "bits"]]) == []


def test_only_a_changed_bit_is_an_event(twin: Twin) -> None:
    forms = "setbit a 9 0 | setbit a 9 0 | setbit a 9 1 | bitfield b set u4 0 3 | bitfield b set u4 0 3 get u4 9"
    assert twin.differences([form.split() for form in forms_of(forms)]) == []
    ours, theirs = twin.events()
    assert ours == theirs == [("setbit", b"a"), ("setbit", b"a"), ("setbit", b"b")]


def spoiled(command: Command) -> Iterator[Command]:
    yield command
    for at in range(1, len(command) + 1):
        yield command[:at]
        yield command[:at] + command[at + 1 :]
        # Redis would wait for a replica.
        words = ["x", "1.5", "-1"] if command[0] == "wait" else JUNK
        yield from ([*command[:at], word, *command[at + 1 :]] for word in words)


@pytest.mark.slow
def test_mistakes_get_the_errors_of_redis(twin: Twin) -> None:
    if twin.version > (7, 2):
        pytest.skip("later versions check the arguments in another order, and accept more")
    differences = twin.differences([form.split() for form in forms_of(SPOILED_SETUP)])
    for form in forms_of(SPOILED_FORMS):
        differences += twin.differences(list(spoiled(form.split())))
    assert not differences, "\n".join(differences)


@pytest.mark.slow
@pytest.mark.parametrize(("count", "encoding"), [(0, 1), (1, 1), (700, 1), (5000, 0), (40_000, 0)])
def test_a_hyperloglog_moves_in_both_directions(twin: Twin, count: int, encoding: int) -> None:
    assert twin.differences([["pfadd", "own", *range(count)], ["pfcount", "own"]]) == []
    values = [one("get", "own") for one in twin.both]
    assert [value[4] for value in values] == [encoding, encoding], "1 is sparse, and 0 is dense"
    for connection, value in zip(twin.both, reversed(values), strict=True):
        assert connection("set", "moved", value) == "OK"
        assert connection("pfcount", "moved") == connection("pfcount", "own") == pytest.approx(count, rel=0.03)
        assert connection("pfadd", "moved", *range(min(count, 100))) == 0
    more = [["pfadd", "moved", *range(-300, 0)], ["pfcount", "moved"], ["pfmerge", "own", "moved"], ["pfcount", "own"]]
    assert twin.differences(more) == []
