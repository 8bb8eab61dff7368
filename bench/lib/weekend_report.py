"""Turns the runs of bench/long_weekend.py into a table, and compares them with the targets."""

from collections.abc import Callable
from dataclasses import dataclass

from lib.observer import Figures

TIME_RATIO_MAX = 3
GROWTH_MAX = 12
GET_P99_SECONDS_MAX = 0.05
# Shorter times are too rough for a ratio, because the kernel counts CPU time in steps of 10 ms.
SECONDS_MIN = 0.05
COLUMNS = (
    "call",
    "time, s",
    "time ratio",
    "CPU, s",
    "CPU growth",
    "peak, MiB",
    "memory growth",
    "GET p99, ms",
    "failed GETs",
    "failed writes",
)

Run = dict[str, Figures]  # by call; a run that failed lacks the later ones


@dataclass(frozen=True)
class Pair:
    armazem: Run
    valkey: Run


def ratio(seconds: float, base: float) -> float | None:
    """A very short base counts as SECONDS_MIN, so the result is then a lower bound."""
    return seconds / max(base, SECONDS_MIN) if max(seconds, base) >= SECONDS_MIN else None


def time_ratio(pair: Pair, call: str) -> float | None:
    ours, theirs = pair.armazem.get(call), pair.valkey.get(call)
    return ratio(ours.seconds, theirs.seconds) if ours and theirs else None


def growth(small: Run, large: Run, call: str) -> tuple[float | None, float | None]:
    """Returns that of the CPU time and that of the memory."""
    if call not in small or call not in large:
        return None, None
    return ratio(large[call].cpu_seconds, small[call].cpu_seconds), large[call].peak_bytes / small[call].peak_bytes


def cell(digits: int, *values: float | None) -> str:
    return " / ".join("–" if value is None else f"{value:.{digits}f}" for value in values)


def row(small: Pair, large: Pair, call: str) -> list[str]:
    def both(digits: int, figure: Callable[[Figures], float | None]) -> str:
        return cell(digits, *(figure(run[call]) if call in run else None for run in (large.armazem, large.valkey)))

    our_cpu, our_memory = growth(small.armazem, large.armazem, call)
    their_cpu, their_memory = growth(small.valkey, large.valkey, call)
    return [
        call,
        both(2, lambda figures: figures.seconds),
        cell(1, time_ratio(large, call)),
        both(2, lambda figures: figures.cpu_seconds),
        cell(1, our_cpu, their_cpu),
        both(0, lambda figures: figures.peak_bytes / 2**20),
        cell(1, our_memory, their_memory),
        both(0, lambda figures: figures.get_p99_seconds and 1000 * figures.get_p99_seconds),
        both(0, lambda figures: figures.failed_gets),
        both(0, lambda figures: figures.failed_writes),
    ]


def table(small: Pair, large: Pair) -> str:
    rows = [row(small, large, call) for call in large.valkey | large.armazem]
    lines = [list(COLUMNS), ["---"] * len(COLUMNS), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def missed_targets(small: Pair, large: Pair) -> list[str]:
    missed = []
    for call, figures in large.armazem.items():
        cpu, memory = growth(small.armazem, large.armazem, call)
        for name, value, limit in (
            ("time ratio", time_ratio(large, call), TIME_RATIO_MAX),
            ("CPU growth", cpu, GROWTH_MAX),
            ("memory growth", memory, GROWTH_MAX),
            ("GET p99 in seconds", figures.get_p99_seconds, GET_P99_SECONDS_MAX),
            ("failed GETs", figures.failed_gets, 0),
            ("failed writes", figures.failed_writes, 0),
        ):
            if value is not None and value > limit:
                missed.append(f"{call}: {name} {value:.3g}, target at most {limit}")
    return missed
