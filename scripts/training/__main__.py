"""Runs every kind of load against a program that records a profile. scripts/profile.sh calls this.

The loads imitate applications, and share no input with the benchmarks. Their weights need not be exact: the compiler
mostly learns which way each branch goes. ARMAZEM_BIN names the program, which writes its counts into the working
directory when it ends.
"""

import contextlib
import time
from collections.abc import Callable, Sequence
from random import Random

from support.server import Server
from training import http_loads, job_loads, redis_loads

Load = Callable[[Server, Random], None]

EVERYDAY_LOADS: Sequence[Load] = (
    redis_loads.strings,
    redis_loads.small_collections,
    job_loads.jobs_in_scripts,
    http_loads.single_keys,
)
OTHER_LOADS: Sequence[Load] = (
    redis_loads.large_values,
    redis_loads.large_collections,
    redis_loads.messages,
    job_loads.jobs_in_lists,
    job_loads.jobs_in_streams,
    http_loads.many_keys,
    redis_loads.random_commands,
)


def train(loads: Sequence[Load], chance: Random, *options: str) -> None:
    with contextlib.closing(Server("--redis-port", "0", "--threads", "2", *options)) as server:
        server.start()
        for load in loads:
            begun = time.monotonic()
            load(server, chance)
            print(f"  {load.__name__}: {time.monotonic() - begun:.1f} s", flush=True)


def main() -> None:
    chance = Random(1)
    train([*EVERYDAY_LOADS, *OTHER_LOADS], chance)
    # This mode commits on other paths, which must not look unused.
    train(EVERYDAY_LOADS, chance, "--sync", "1s")


if __name__ == "__main__":
    main()
