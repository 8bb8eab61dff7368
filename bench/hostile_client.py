#!/usr/bin/env python3
"""Measures how long a client of the Redis port waits beside a hostile one.

    bench/hostile_client.py [--seconds N] [--processor-time] [ATTACK…]

For each attack of tests/support/hostile_redis.py, another API key sends SET and GET in turn, one at a time, to a new
server on this machine. Prints the times of both in milliseconds. Takes two minutes. On a busy machine, use
--processor-time: it adds up all threads of the server, so it is an upper bound for an idle machine, without the disk.
"""

import argparse
import contextlib
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / "tests")]

from support.api_keys import create  # noqa: E402 (the path comes first)
from support.hostile_redis import OTHERS, SCRIPTS, prepare, under_attack  # noqa: E402
from support.resp import RespConnection  # noqa: E402
from support.server import Server  # noqa: E402

ATTACKS = {"none": None, **SCRIPTS, **OTHERS}
COMMANDS = {("SET", "key", "value"): "OK", ("GET", "key"): b"value"}


def measure(redis: RespConnection, seconds: float, clock: Callable[[], float]) -> list[list[float]]:
    """The sorted times of each command."""
    times: list[list[float]] = [[] for _ in COMMANDS]
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for (command, expected), taken in zip(COMMANDS.items(), times, strict=True):
            begun = clock()
            answer = redis(*command)
            taken.append(1000 * (clock() - begun))
            assert answer == expected, answer
    return [sorted(taken) for taken in times]


def beside(name: str, keys: Path, seconds: float, processor_time: bool) -> list[list[float]]:
    hostile = create(keys, "--allow", "read,write,delete,script", "--prefix", "hostile:")
    ordinary = create(keys, "--allow", "read,write")
    with contextlib.ExitStack() as stack:
        flags = (
            "--redis-port",
            "0",
            "--keys",
            keys,
            "--script-time",
            "10ms",
        )  # Others wait for as long as this allows.
        server = stack.enter_context(contextlib.closing(Server(*flags))).start()
        redis = stack.enter_context(RespConnection(server.redis_address))
        assert redis("AUTH", ordinary) == "OK"
        prepare(redis)
        if attack := ATTACKS[name]:
            stack.enter_context(under_attack(attack, server.redis_address, hostile))
        return measure(redis, seconds, (lambda: server.busy_seconds("")) if processor_time else time.monotonic)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=2, help="for each attack")
    parser.add_argument("--processor-time", action="store_true", help="count only the time in which the server ran")
    parser.add_argument("attacks", nargs="*", default=list(ATTACKS), metavar="ATTACK", help=", ".join(ATTACKS))
    options = parser.parse_args()
    if unknown := set(options.attacks) - set(ATTACKS):
        parser.error(f"no such attack: {', '.join(sorted(unknown))}")
    print(f"{'attack':24} {'pairs':>6} {'SET p99':>8} {'max':>8} {'GET p99':>8} {'max':>8}")
    with tempfile.TemporaryDirectory() as folder:
        for name in options.attacks:
            times = beside(name, Path(folder) / name, options.seconds, options.processor_time)
            figures = " ".join(f"{taken[int(0.99 * len(taken))]:8.1f} {taken[-1]:8.1f}" for taken in times)
            print(f"{name:24} {len(times[0]):6} {figures}", flush=True)


if __name__ == "__main__":
    main()
