"""Clients that move elements between lists and sorted sets, by scripts that declare no key.

A script finds its target in the store, so two of them lock the same keys in opposite orders. At every moment, each
element must be in exactly one place.
"""

import collections
import contextlib
import random
import threading
from collections.abc import Callable, Sequence
from typing import Any

from support.resp import Error, RespConnection

CLIENTS = 4
PAUSE_SECONDS = 0.05  # between two jobs of a client, on average
LISTS = ["list0", "list1", "list2"]
PLACES = [*LISTS, "zset0", "zset1", "zset2"]
ELEMENTS_OF_A_PLACE = 200  # More than one record holds, also with normal pages.
ENOUGH = 5  # of each job
DEADLOCKS = "SELECT sum(deadlocks) FROM pg_stat_database"

# ARGV[1] is the prefix of all keys.
FUNCTIONS = """
local prefix = ARGV[1]
local function is_list(place) return place:sub(1, 4) == 'list' end
local function range(place, first, last)
  return redis.call(is_list(place) and 'lrange' or 'zrange', prefix .. place, first, last)
end
"""
# It takes the elements at one end or in the middle, and names the target of the next move from there.
MOVE = f"""{FUNCTIONS}
local source, next_target, first, count, score = ARGV[2], ARGV[3], tonumber(ARGV[4]), ARGV[5], ARGV[6]
local target = redis.call('getset', prefix .. 'target of ' .. source, next_target) or next_target
local elements
if first > 0 then
  elements = range(source, first, first + count - 1)
  for _, element in ipairs(elements) do
    if is_list(source) then redis.call('lrem', prefix .. source, 1, element)
    else redis.call('zrem', prefix .. source, element) end
  end
elseif is_list(source) then
  elements = redis.call('rpop', prefix .. source, count) or {{}}
else
  elements = {{}}
  local popped = redis.call('zpopmin', prefix .. source, count)
  for i = 1, #popped, 2 do elements[#elements + 1] = popped[i] end
end
for i, element in ipairs(elements) do
  if is_list(target) then redis.call('lpush', prefix .. target, element)
  else redis.call('zadd', prefix .. target, score * i % 1000, element) end
end
return redis.call('incr', prefix .. 'moves of ' .. ARGV[7])
"""
# The old pages are dropped, while others may be about to read them.
REBUILD = f"""{FUNCTIONS}
local place, copy = prefix .. ARGV[2], prefix .. 'copy'
if redis.call('copy', place, copy) == 1 then redis.call('rename', copy, place) end
return 1
"""
AUDIT = f"""{FUNCTIONS}
local places = {{}}
for i = 2, #ARGV do places[#places + 1] = range(ARGV[i], 0, -1) end
return places
"""


def elements_of(place: str) -> list[bytes]:
    return [f"element {number} of {place}".encode() for number in range(ELEMENTS_OF_A_PLACE)]


def breach_of(places: list[list[bytes]]) -> str | None:
    found = collections.Counter(element for place in places for element in place)
    expected = collections.Counter(element for place in PLACES for element in elements_of(place))
    if found == expected:
        return None
    return f"lost: {sorted(expected - found)[:10]}, doubled or unknown: {sorted(found - expected)[:10]}"


class ElementMovers:
    """The store must be available while this is created, and during `breaches`."""

    def __init__(self, addresses: Sequence[tuple[str, int]], seed: int, pause_seconds: float = PAUSE_SECONDS) -> None:
        self.addresses = addresses
        self.prefix = f"elements{seed}/"
        self.pause_seconds = pause_seconds
        # The threads only append to these.
        self.done: list[str] = []
        self.errors: list[str] = []  # that do not tell of an unavailable store
        self.seen_breaches: list[str] = []
        self.moves: list[tuple[int, str]] = []  # the client and the outcome
        self._fill()
        self.stopping = threading.Event()
        self.threads = [
            threading.Thread(target=self._work, args=(number, random.Random(f"{seed} {number}")), daemon=True)
            for number in range(CLIENTS)
        ]
        for thread in self.threads:
            thread.start()

    def _fill(self) -> None:
        with RespConnection(self.addresses[0]) as redis:
            for place in PLACES:
                scored = (word for pair in enumerate(elements_of(place)) for word in pair)
                name, words = ("RPUSH", elements_of(place)) if place in LISTS else ("ZADD", scored)
                answer = redis(name, self.prefix + place, *words)
                assert answer == ELEMENTS_OF_A_PLACE, answer

    def _work(self, client: int, chance: random.Random) -> None:
        jobs: list[Callable[[int, random.Random], None]] = [self._move, self._rotate, self._rebuild, self._audit]
        try:
            while not self.stopping.wait(chance.expovariate(1 / self.pause_seconds)):
                chance.choices(jobs, [6, 2, 1, 1])[0](client, chance)
        except Exception as error:
            self.seen_breaches.append(f"client {client} ended with {error!r}")

    def _ask(self, chance: random.Random, job: str, *command: object) -> tuple[str, Any]:
        """Returns "ok", "failed" or "unknown", and the answer."""
        outcome, answer = "failed", None
        with contextlib.suppress(OSError), RespConnection(chance.choice(self.addresses)) as redis:
            redis("PING")  # A proxy accepts connections even if it has no server.
            outcome = "unknown"
            answer = redis(*command)
            if not isinstance(answer, Error):
                outcome = "ok"
                self.done.append(job)
            elif answer.text.startswith(("TRYAGAIN", "LOADING")):
                outcome = "failed"
            elif "may or may not take effect" not in answer.text:
                self.errors.append(answer.text)
        return outcome, answer

    def _move(self, client: int, chance: random.Random) -> None:
        source, next_target = chance.sample(PLACES, 2)
        which = chance.choice([0, chance.randrange(100)]), chance.choice([1, 3, 20]), chance.randrange(1000)
        outcome, _ = self._ask(chance, "moves", "EVAL", MOVE, 0, self.prefix, source, next_target, *which, client)
        self.moves.append((client, outcome))

    def _rotate(self, _: int, chance: random.Random) -> None:
        """A command declares its keys, so it locks them in another way than the scripts."""
        source, target = (self.prefix + chance.choice(LISTS) for _ in range(2))
        self._ask(chance, "LMOVEs", "LMOVE", source, target, "LEFT", "RIGHT")

    def _rebuild(self, _: int, chance: random.Random) -> None:
        self._ask(chance, "rebuilds", "EVAL", REBUILD, 0, self.prefix, chance.choice(PLACES))

    def _audit(self, _: int, chance: random.Random) -> None:
        """On a snapshot, or in the write step."""
        outcome, places = self._ask(
            chance, "audits", chance.choice(["EVAL_RO", "EVAL"]), AUDIT, 0, self.prefix, *PLACES
        )
        if outcome == "ok" and (breach := breach_of(places)):
            self.seen_breaches.append(f"an audit saw {breach}")

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def counts(self) -> dict[str, int]:
        return {job: self.done.count(job) for job in ("moves", "LMOVEs", "rebuilds", "audits")}

    def breaches(self) -> list[str]:
        """Judges what the clients saw, and what the store holds after `stop`."""
        breaches = list(self.seen_breaches)
        with RespConnection(self.addresses[0]) as redis:
            places = redis("EVAL_RO", AUDIT, 0, self.prefix, *PLACES)
            if breach := repr(places) if isinstance(places, Error) else breach_of(places):
                breaches.append(f"at the end: {breach}")
            for client in range(CLIENTS):
                applied = redis("INCRBY", f"{self.prefix}moves of {client}", 0)
                answered, unknown = (self.moves.count((client, outcome)) for outcome in ("ok", "unknown"))
                if not answered <= applied <= answered + unknown:
                    breaches.append(f"client {client}: {applied} moves, {answered} answered and {unknown} unknown")
        return breaches
