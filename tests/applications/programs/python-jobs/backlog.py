"""What the programs with many jobs share. tests/applications/backlogs/README.md describes their output."""

import contextlib
import json
import os
import time
from collections.abc import Callable, Iterator

from redis import Redis

DAY = 86_400


def connect() -> Redis:
    return Redis(host=os.environ["REDIS_HOST"], port=int(os.environ["REDIS_PORT"]))


@contextlib.contextmanager
def timed(call: str) -> Iterator[None]:
    began = time.time()
    yield
    print(json.dumps({"call": call, "began": began, "seconds": time.time() - began}), flush=True)


def expect(found: object, expected: object) -> None:
    assert found == expected, f"expected {expected!r:.200}, found {found!r:.200}"


def wait_for(condition: Callable[[], object]) -> None:
    """The time that this needs depends on the number of jobs, so whoever runs the program sets the deadline."""
    while not condition():
        time.sleep(0.1)
