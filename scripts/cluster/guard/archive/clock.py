"""Relates the primary's clock to its log.

The guard reads the clock each second between its rounds. A span is a stretch of the log without a jump or a pause.
A named time must belong to one span, and only the time within spans makes a full copy older.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import NamedTuple

SMALL_STEP_BACK_SECONDS = 2
PAUSE_SECONDS = 60
SPANS_MAX = 100


class Span(NamedTuple):
    first: float
    last: float
    start: int  # It begins at this position of the log, and ends where the next one begins.


class Window(NamedTuple):
    """A replay to a time may begin with a full copy between these positions, and must end before the second."""

    start: int = 0
    end: float = math.inf
    would_pass_end: bool = False  # No commit just behind the end would stop it.


def extended(spans: Sequence[Span], now: float, position: int) -> list[Span]:
    """The first span stands for all earlier times, too."""
    if not spans:
        return [Span(0, now, 0)]
    *earlier, current = spans
    if current.last - SMALL_STEP_BACK_SECONDS <= now <= current.last + PAUSE_SECONDS:
        return [*earlier, current._replace(last=max(now, current.last))]
    oldest, *others = [*spans, Span(now, now, position)][-SPANS_MAX:]
    return [Span(0, oldest.last, 0), *others]


def last_step_back(spans: Sequence[Span]) -> int:
    """Returns its position, or 0."""
    return max((later.start for earlier, later in pairwise(spans) if later.first < earlier.last), default=0)


def showing(spans: Sequence[Span], time: float) -> list[Span]:
    return [span for span in spans if span.first <= time <= span.last]


def window_of(spans: Sequence[Span], time: float) -> Window:
    """A replay stops at the first later commit, so it must begin behind every other span that has one. A time in a
    pause belongs to the span that has ended last before it."""
    begun = [index for index, span in enumerate(spans) if span.first <= time]
    if not begun:
        return Window()
    own = max(begun, key=lambda index: spans[index].last)
    start = max((later.start for earlier, later in pairwise(spans[: own + 1]) if earlier.last > time), default=0)
    if own + 1 == len(spans):
        return Window(start)
    return Window(start, spans[own + 1].start, spans[own + 1].first <= time)


def was_ahead(later: Iterable[float], stop: float, missing_seconds: float) -> bool:
    """A replay has stopped at a commit of the time `stop`, that many seconds short of the named time. Either nothing
    was written in them, or the clock had jumped over them. If it has returned since, the `later` commits show that."""
    if missing_seconds < 1:
        return False
    for time in later:
        if time < stop - SMALL_STEP_BACK_SECONDS:
            return True
        if time > stop + missing_seconds + SMALL_STEP_BACK_SECONDS:
            break
    return False


def age(spans: Sequence[Span], time: float, position: int) -> float:
    """Returns how long the guards have seen the clock run since it showed that time at that position."""
    own = max(index for index, span in enumerate(spans) if span.start <= position)
    rest = spans[own].last - max(time, spans[own].first)
    return max(0.0, rest) + sum(span.last - span.first for span in spans[own + 1 :])
