"""The inputs of the wide benchmark. Their sizes and names follow from a seed.

A load is a text with placeholders. The name of a fixture, such as `{hash}`, stands for its key, and is filled at its
first use. The others, such as `{member}`, are drawn anew for each call.
"""

import itertools
import random
from collections.abc import Callable, Iterable, Iterator

from lib.processes import Failed
from support.resp import Error, RespConnection

Command = tuple[object, ...]
ITEMS_PER_COMMAND = 500
COMMANDS_PER_PIPELINE = 200
STRING_BYTES_PER_MEMBER = 10
PENDING_PER_CONSUMER = 50_000  # The server allows twice as many.


def send_checked(redis: RespConnection, commands: list[Command]) -> None:
    for command, answer in zip(commands, redis.pipeline(commands), strict=True):
        if isinstance(answer, Error):
            raise Failed(f"{command[0]}: {answer.text}")


def batches(items: Iterable[Command], size: int) -> Iterator[list[Command]]:
    rest = iter(items)
    while batch := list(itertools.islice(rest, size)):
        yield batch


def in_parts(beginning: Command, items: Iterable[Command]) -> Iterator[Command]:
    for part in batches(items, ITEMS_PER_COMMAND):
        yield (*beginning, *itertools.chain.from_iterable(part))


class Data:
    """The same seed and scale give every server the same keys and the same calls."""

    def __init__(self, redis: RespConnection, seed: int, members: int, scale: int) -> None:
        self.redis = redis
        self._seed = seed
        self._random = random.Random(seed)
        self.size = round(members * self._random.uniform(0.8, 1.2)) * scale
        self._folder = self._word(4, 12)
        self._value = self._word(80, 120)
        # A second collection has the later half of the first one's members, and as many others.
        self._names = [f"{self._word(2, 10)}{number}" for number in range(self.size * 3 // 2)]
        self._members, self._others = self._names[: self.size], self._names[self.size // 2 :]
        self._places = [(self._random.uniform(-170, 170), self._random.uniform(-70, 70)) for _ in self._members]
        self._new_numbers = itertools.count()
        self._filled: set[str] = set()

    def _word(self, least: int, most: int) -> str:
        return "".join(self._random.choices("abcdefghijklmnopqrstuvwxyz", k=self._random.randint(least, most)))

    def begin_load(self, name: str) -> None:
        self._random.seed(f"{self._seed} {name}")

    def key_of(self, fixture: str) -> str:
        return f"{self._folder}:{fixture}"

    def fill(self, fixture: str) -> None:
        key = self.key_of(fixture)
        commands = itertools.chain([("DEL", key)], self._fixtures()[fixture](key))
        size = COMMANDS_PER_PIPELINE if "stream" in fixture else 4
        for part in batches(commands, size):
            send_checked(self.redis, part)
        self._filled.add(fixture)

    def forget_fixtures(self) -> None:
        self._filled.clear()

    def entries(self) -> Iterator[tuple[str, str]]:
        return ((name, self._value) for name in self._members)

    def _fixtures(self) -> dict[str, Callable[[str], Iterable[Command]]]:
        def keys(key: str) -> Iterable[Command]:
            return in_parts(("MSET",), ((f"{key}:{name}", value) for name, value in self.entries()))

        def string(key: str) -> Iterable[Command]:
            return [("SET", key, (self._value * self.size)[: self.size * STRING_BYTES_PER_MEMBER])]

        def bitmap(key: str) -> Iterable[Command]:
            return [("SET", key, random.Random(self._seed).randbytes(self.size * STRING_BYTES_PER_MEMBER))]

        def named(command: str, names: list[str]) -> Callable[[str], Iterable[Command]]:
            return lambda key: in_parts((command, key), zip(names))

        def scored(names: list[str], step: int = 1) -> Callable[[str], Iterable[Command]]:
            return lambda key: in_parts(("ZADD", key), zip(itertools.count(0, step), names))

        def stream(key: str) -> Iterable[Command]:
            yield from (("XADD", key, f"{at}-0", "job", name) for at, name in enumerate(self._members, 1))
            yield "XGROUP", "CREATE", key, "group", 0
            for first in range(0, self.size, ITEMS_PER_COMMAND):
                consumer = f"reader{first // PENDING_PER_CONSUMER}"
                yield "XREADGROUP", "GROUP", "group", consumer, "COUNT", ITEMS_PER_COMMAND, "STREAMS", key, ">"

        places = ((*place, name) for place, name in zip(self._places, self._members, strict=True))
        return {
            "keys": keys,
            "doomed_keys": keys,
            "string": string,
            "bitmap": bitmap,
            "hash": lambda key: in_parts(("HSET", key), zip(self._members, itertools.count())),
            "set": named("SADD", self._members),
            "other_set": named("SADD", self._others),
            "few": named("SADD", self._members[:10]),
            "list": named("RPUSH", self._members),
            "hll": named("PFADD", self._members),
            "other_hll": named("PFADD", self._others),
            "zset": scored(self._members),
            "other_zset": scored(self._others),
            "words": scored(self._members, step=0),
            "places": lambda key: in_parts(("GEOADD", key), places),
            "stream": stream,
            "moving_stream": stream,
        }

    def expand(self, text: str) -> str:
        """A placeholder has one value throughout the text."""
        return text.format_map(_Placeholders(self._placeholder))

    def _placeholder(self, name: str) -> object:
        rank = self._random.randrange(self.size)
        match name:
            case "member" | "other_member":
                return self._members[rank]
            case "key" | "other_key":
                return f"{self._placeholder('keys')}:{self._members[rank]}"
            case "rank" | "offset" | "id":
                return {"rank": rank, "offset": rank * STRING_BYTES_PER_MEMBER, "id": f"{rank + 1}-0"}[name]
            case "new":
                return self.key_of(f"new{next(self._new_numbers)}")
            case "target" | "counter":
                return self.key_of(name)
            case "value" | "size" | "radius":
                # A circle with this radius, in km, has about ten places.
                return {"value": self._value, "size": self.size, "radius": round(40_000 / self.size**0.5)}[name]
        if name not in self._filled:
            self.fill(name)
        return self.key_of(name)


class _Placeholders(dict[str, object]):
    def __init__(self, draw: Callable[[str], object]) -> None:
        super().__init__()
        self._draw = draw

    def __missing__(self, name: str) -> object:
        self[name] = self._draw(name)
        return self[name]
