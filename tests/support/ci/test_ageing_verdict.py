"""The ageing test tells growth from warming up, and from files that fill and are removed again."""

import pytest

from ageing import figures


@pytest.mark.parametrize(
    "course, grows",
    [
        (lambda step: 100 + step / 2, True),
        (lambda step: 100 + step / 2 + step % 20, True),
        (lambda step: min(step, 50), False),
        (lambda step: 100 + step % 45, False),
        (lambda step: 500 if step == 170 else 100, False),
    ],
    ids=["leak", "leak under a sawtooth", "warming up", "sawtooth", "one peak"],
)
def test_only_growth_fails(course, grows):
    samples = [{("api-1", kind): course(step) for kind in figures.NOISE} for step in range(180)]
    assert figures.growing(samples) == list(samples[0]) * grows
    assert ("GROWS" in figures.table(samples)) is grows
