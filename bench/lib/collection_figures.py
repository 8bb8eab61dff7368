"""The measurements of lists, sorted sets and large hashes on one server. Each returns its part of the page."""

import ctypes
import itertools
import random
import socket
import statistics
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from lib import rounds
from lib.processes import Failed
from lib.redis_driver import NUMBER, Driver, Step, step
from lib.redis_loads import CONNECTIONS, VALUE, Command, Sample, encode, send_all
from lib.redis_servers import RedisServer
from lib.redis_table import Results, markdown, table
from lib.rounds import Contestant

SMALL = 1000
BURST = 500  # A list of the small size grows and shrinks by this much.
PIPELINE = 16
ELEMENTS_AT_ONCE = 200
AGEING_PARTS = 100
CLEAN_UP_SECONDS = 10  # for each million members

ELEMENT_WORDS: dict[str, Callable[[int], Command]] = {
    "RPUSH": lambda _: (VALUE,),
    "HSET": lambda number: (f"field:{number:012}", VALUE),
    "ZADD": lambda number: (str(number), f"member:{number:012}"),
}


@dataclass(frozen=True)
class Effort:
    rounds: int
    seconds: float
    elements: int
    operations: int

    @property
    def backlog(self) -> int:
        return max(SMALL, self.elements // 10)


def fill(server: RedisServer, command: str, key: str, count: int) -> None:
    parts = (range(first, min(first + ELEMENTS_AT_ONCE, count)) for first in range(0, count, ELEMENTS_AT_ONCE))
    words_of = ELEMENT_WORDS[command]
    send_all(server, ((command, key, *itertools.chain.from_iterable(map(words_of, part))) for part in parts))


def one_below(count: int) -> Callable[[], tuple[int, ...]]:
    return lambda: (random.getrandbits(32) % count,)


def push_and_pop(key: str) -> list[Step]:
    return [step("LPUSH", key, VALUE), step("RPOP", key, answer_lines=2)]


def add_and_pop(key: str, first_score: int) -> list[Step]:
    """The scores rise, as the times of delayed jobs do."""
    scores = itertools.count(first_score)
    add = step("ZADD", key, NUMBER, f"member:{NUMBER}", numbers=lambda: (next(scores),) * 2)
    return [add, step("ZPOPMIN", key, answer_lines=5)]


def random_score(key: str, count: int) -> Step:
    bits = random.getrandbits
    return step("ZADD", key, NUMBER, f"member:{NUMBER}", numbers=lambda: (bits(32) % count, bits(32) % count))


def processor_seconds(server: RedisServer) -> float:
    """This counts nanoseconds, whereas lib/cpu.py counts ticks, which are longer than a burst."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(server.groups[0], ctypes.byref(clock)) != 0:
        raise Failed("the server has ended")
    return time.clock_gettime(clock.value)


def microseconds_of_each(server: RedisServer, steps: Sequence[Step], seconds: float) -> list[float]:
    """The steps take turns in bursts, so that a list keeps its size."""
    used, commands = [0.0] * len(steps), [0] * len(steps)
    end = time.monotonic() + seconds
    with Driver(server.port) as driver:
        while time.monotonic() < end:
            for index, one in enumerate(steps):
                before = processor_seconds(server)
                commands[index] += driver.run([one], commands=BURST)["requests"]
                used[index] += processor_seconds(server) - before
    return [1e6 * time_used / count for time_used, count in zip(used, commands, strict=True)]


def steps_by_name(size: int) -> dict[tuple[str, ...], list[Step]]:
    field, member, any_one = f"field:{NUMBER}", f"member:{NUMBER}", one_below(size)
    return {
        ("HSET",): [step("HSET", f"HSET:{size}", field, VALUE, numbers=any_one)],
        ("HGET",): [step("HGET", f"HSET:{size}", field, numbers=any_one, answer_lines=2)],
        ("LPUSH", "RPOP"): push_and_pop(f"RPUSH:{size}"),
        ("ZADD",): [random_score(f"ZADD:{size}", size)],
        ("ZRANK",): [step("ZRANK", f"ZADD:{size}", member, numbers=any_one)],
    }


def cost_by_size(servers: list[RedisServer], effort: Effort) -> str:
    ours, sizes = servers[0], (SMALL, effort.elements)
    for size, command in itertools.product(sizes, ELEMENT_WORDS):
        fill(ours, command, f"{command}:{size}", size)
    costs: dict[str, dict[int, list[float]]] = {}
    for _, names, size in itertools.product(range(effort.rounds), steps_by_name(SMALL), sizes):
        measured = microseconds_of_each(ours, steps_by_name(size)[names], effort.seconds / 3)
        for name, cost in zip(names, measured, strict=True):
            costs.setdefault(name, {}).setdefault(size, []).append(cost)
    rows = []
    for name, by_size in costs.items():
        small, large = (statistics.median(by_size[size]) for size in sizes)
        rows.append([name, f"{small:.1f} µs", f"{large:.1f} µs", f"{large / small:.2f}"])
    head = ["Armazém's CPU for each command, without pipelines", *(f"{size:,} elements" for size in sizes), "ratio"]
    return markdown(head, rows)


def contestant(name: str, servers: list[RedisServer], steps: list[Step], pipeline: int, seconds: float) -> Contestant:
    """The servers share one store."""

    def measure(_: int) -> Sample:
        with Driver(*(server.port for server in servers)) as driver:
            return driver.run(steps, pipeline, seconds)

    return Contestant(name, name, [group for server in servers for group in server.groups], measure)


def rates(servers: list[RedisServer], effort: Effort) -> str:
    for server in servers:
        fill(server, "RPUSH", "queue", effort.backlog)
        fill(server, "ZADD", "delayed", effort.backlog)
        fill(server, "ZADD", "leaders", effort.elements)
    loads = {
        "LPUSH and RPOP": push_and_pop("queue"),
        "ZADD of rising scores and ZPOPMIN": add_and_pop("delayed", effort.backlog),
        f"ZADD of random scores for {effort.elements:,} members": [random_score("leaders", effort.elements)],
    }
    rows: dict[str, Results] = {}
    for (label, steps), pipeline in itertools.product(loads.items(), (1, PIPELINE)):
        entrants = [contestant(server.name, [server], steps, pipeline, effort.seconds) for server in servers]
        rows[label + (f", in pipelines of {pipeline}" if pipeline > 1 else "")] = rounds.run(entrants, effort.rounds)
    return (
        f"{CONNECTIONS} connections of one Python process. Each adds and pops in turns, beside {effort.backlog:,} "
        f"waiting elements.\nAn element of the list has {len(VALUE)} bytes.\n\n{table(rows)}"
    )


def ageing(servers: list[RedisServer], effort: Effort) -> str:
    fill(servers[0], "RPUSH", "aged", effort.backlog)
    part = effort.operations // AGEING_PARTS
    with Driver(servers[0].port) as driver:
        parts = [driver.run(push_and_pop("aged"), PIPELINE, commands=part)["per_second"] for _ in range(AGEING_PARTS)]
    first, last = parts[0], statistics.median(parts[-5:])
    return (
        f"Armazém answers the first {part:,} LPUSH and RPOP in pipelines at {first:,.0f} per second, and the last of "
        f"{effort.operations:,} at {last:,.0f}:\n{last / first:.2f} times the rate. The slowest hundredth had "
        f"{min(parts):,.0f}."
    )


def longest_wait_ms(server: RedisServer, seconds: float) -> float:
    """Of a client that writes without a pause."""
    longest, end = 0.0, time.monotonic() + seconds
    with socket.create_connection(("127.0.0.1", server.port), 60) as connection:
        while (begun := time.monotonic()) < end:
            connection.sendall(encode(("SET", "other", VALUE)))
            if (answer := connection.recv(1000)) != b"+OK\r\n":
                raise Failed(f"{server.name} answers SET with {answer!r}")
            longest = max(longest, time.monotonic() - begun)
    return 1000 * longest


def wait_beside_delete(servers: list[RedisServer], effort: Effort) -> str:
    seconds = max(1, CLEAN_UP_SECONDS * effort.elements / 1e6)
    figures = []
    for server in servers:
        fill(server, "ZADD", "doomed", effort.elements)
        before = longest_wait_ms(server, seconds / 2)
        with ThreadPoolExecutor(1) as pool:
            during = pool.submit(longest_wait_ms, server, seconds)
            time.sleep(seconds / 50)  # The other client must be at work before the DEL.
            send_all(server, [("DEL", "doomed")])
        figures.append(f"{server.name} {during.result():.1f} ({before:.1f})")
    return (
        f"Another writer's longest wait in the {seconds:g} s after DEL of a sorted set of {effort.elements:,} members, "
        f"and before it, in ms:\n{', '.join(figures)}."
    )
