"""A seeded model of a primary whose clock jumps. A restore to a named time gives the state of that time, or fails."""

import random
from dataclasses import dataclass, field

import pytest

from cluster.guard.archive import clock, extraction, upkeep
from cluster.guard.archive.records import KEEP_SECONDS, Record
from cluster.guard.archive.repository import Copy

BEGIN = 1_800_000_000
DAY = 24 * 3600


@dataclass
class History:
    """The log has one commit for each second in which the primary runs. Its position is the index of its time."""

    times: list[int] = field(default_factory=list)
    spans: list[clock.Span] = field(default_factory=list)
    copies: list[Copy] = field(default_factory=list)

    def run(self, begin, seconds, is_seen=True):
        for now in range(begin, begin + seconds):
            if is_seen:
                self.spans = clock.extended(self.spans, now, len(self.times))
            self.times.append(now)

    def copy(self):
        position = len(self.times) - 1
        self.copies.append(Copy(str(position), self.times[-1], 1, position, position, 1, 1, False))

    def record(self):
        return Record(seen_at=self.times[-1], until=self.times[-1], spans=self.spans)

    def restore(self, at):
        """Returns the position of the last commit in the state, or None for an error."""
        try:
            copies = extraction.copies_before(at, self.copies, self.record())
        except OSError:
            return None
        begin = copies[-1].stop if copies else len(self.times)
        stop = next((position for position in range(begin, len(self.times)) if self.times[position] > at), None)
        window = clock.window_of(self.spans, at)
        if stop is None or (window.would_pass_end and stop > window.end):
            return None
        return None if clock.was_ahead(self.times[stop:], self.times[stop], at - self.times[stop - 1]) else stop - 1


def drawn(seed):
    draw, history = random.Random(seed), History()
    history.run(BEGIN, 5)
    history.copy()
    for _ in range(draw.randint(1, 6)):
        jump = draw.choice([0, 1, -1]) * draw.choice([10, 100, 400, 30 * DAY])
        history.run(history.times[-1] + 1 + jump, draw.randint(1, 150))
        if draw.random() < 0.6:
            history.copy()
    return history


def test_a_time_that_the_clock_has_shown_gives_its_state_or_an_error():
    restored = 0
    for seed in range(300):
        history = drawn(seed)
        for at in random.Random(seed).sample(history.times, 5):
            if (position := history.restore(at)) is not None:
                assert [position] == [index for index, time in enumerate(history.times) if time == at], seed
                restored += 1
    assert restored > 900


@pytest.mark.parametrize("jump", [10, 100, 400, 30 * DAY])
@pytest.mark.parametrize("seconds", [1, 5, 50, 500])
def test_a_jump_that_no_guard_has_seen_gives_no_older_state(jump, seconds):
    history = History()
    history.run(BEGIN, 2)
    history.copy()
    history.run(BEGIN + 2, 3)
    history.run(BEGIN + 5 + jump, seconds, is_seen=False)
    returned = len(history.times)
    history.run(BEGIN + returned, 600)
    assert history.restore(BEGIN + 3) == 3
    for position in range(returned, returned + 599, 7):
        if history.times.count(BEGIN + position) == 1:
            assert history.restore(BEGIN + position) in (position, None)


def test_a_time_in_a_pause_gives_the_state_before_it():
    history = History()
    history.run(BEGIN, 5)
    history.copy()
    history.run(BEGIN + DAY, 5)
    assert history.restore(BEGIN + 100) == 4


def test_a_time_that_was_shown_twice_is_refused_with_its_neighbours():
    history = History()
    history.run(BEGIN, 100)
    history.run(BEGIN + 40, 10)
    with pytest.raises(OSError, match="twice shown the times from .*:40Z to .*:49Z"):
        extraction.copies_before(BEGIN + 45, [], history.record())


def test_a_clock_far_ahead_makes_no_copy_older():
    history = History()
    history.run(BEGIN, 5)
    history.copy()
    history.run(BEGIN + 5, 10)
    history.run(BEGIN + 2 * KEEP_SECONDS, 101)
    assert upkeep.age_of(history.copies[0], history.record()) == 110
    assert not upkeep.is_outgrown(history.copies[0], 0, history.record())


def test_the_spans_have_a_bound():
    history = History()
    for day in range(2 * clock.SPANS_MAX):
        history.run(BEGIN + day * DAY, 2)
    assert len(history.spans) == clock.SPANS_MAX and history.spans[0].start == 0
