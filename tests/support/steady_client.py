"""A client that works beside a test, and must see no error."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

PAUSE_SECONDS = 0.02


@contextlib.contextmanager
def steadily(step: Callable[[int], None]) -> Iterator[list[float]]:
    """Calls `step` with 1, 2, 3 and so on, and yields the list of their seconds. An error is raised after the block."""
    ended = threading.Event()
    seconds: list[float] = []

    def repeat() -> None:
        while not ended.wait(PAUSE_SECONDS):
            begun = time.monotonic()
            step(len(seconds) + 1)
            seconds.append(time.monotonic() - begun)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield seconds
        finally:
            ended.set()
            running.result()
