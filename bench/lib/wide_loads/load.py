"""What a row of the wide benchmark is, and how its CPU time is measured."""

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Protocol

from lib.wide_loads.data import Data

# A round has been prepared. Calling it does the work, and returns the number of calls that it has made.
Round = Callable[[], int]
Clock = Callable[[], int]
ROUNDS_MIN = 3
IDLE_WINDOW_SECONDS = 0.004
SETTLING_SECONDS_MAX = 3


@dataclass(frozen=True)
class Load:
    text: str
    peer: str = ""  # These commands do the same in Valkey.
    is_whole: bool = False  # It touches all of its input, so its cost may grow with that.
    refills: str = ""  # It uses this fixture up, which is filled again before each round, outside the measurement.
    ratio_max: float | None = None  # This is its target, as a multiple of Valkey's CPU time.


class Interface(Protocol):
    def offered(self) -> set[str]:
        """Asks the product for the names of all that this interface has."""

    def covered_by(self, load: Load) -> Iterable[str]: ...

    def prepare(self, load: Load) -> Round: ...

    def client_nanoseconds(self) -> int:
        """Returns the CPU time so far of a client that is part of the product."""

    def close(self) -> None: ...


def process_nanoseconds(pid: int) -> int:
    """Reads the clock of clock_getcpuclockid(3), which includes threads that have ended."""
    return time.clock_gettime_ns(~pid << 3 | 2)


def settle(server: Clock) -> None:
    """Waits for the work that earlier rows have left, such as a compaction."""
    end = time.monotonic() + SETTLING_SECONDS_MAX
    while time.monotonic() < end:
        before = server()
        time.sleep(IDLE_WINDOW_SECONDS)
        if server() - before < IDLE_WINDOW_SECONDS * 1e9 / 20:
            return


def measure(load: Load, data: Data, interface: Interface, server: Clock, seconds: float) -> float:
    """Returns the microseconds of CPU time per call. The first round only warms up, unless it uses up the time."""

    def clock() -> int:
        return server() + interface.client_nanoseconds()

    data.begin_load(load.text)
    rounds: list[tuple[int, int]] = []
    spent = 0.0
    while not rounds or spent < seconds * (10 if len(rounds) < ROUNDS_MIN else 1):
        if load.refills:
            data.fill(load.refills)
            spent += seconds / 4
        work = interface.prepare(load)
        if load.refills or len(rounds) <= 1:
            settle(server)
        begun, before = time.monotonic(), clock()
        calls = work()
        time.sleep(0)  # The kernel books a thread's time when that stops running.
        rounds.append((clock() - before, calls))
        spent += time.monotonic() - begun
    if load.text.startswith("FLUSH"):
        data.forget_fixtures()
    elif load.refills:
        data.fill(load.refills)
    counted = rounds[1:] or rounds
    return sum(nanoseconds for nanoseconds, _ in counted) / sum(calls for _, calls in counted) / 1000
