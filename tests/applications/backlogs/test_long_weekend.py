"""The workers were down for days. Each library can still add, inspect, retry, promote and remove its jobs."""

import os

import pytest

import toolchains

JOBS = int(os.environ.get("ARMAZEM_JOBS", "100000"))
# The programs need a multiple of 100.
TENTH = max(100, JOBS // 1000 * 100)
ALWAYS_WHOLE = ("sidekiq", "bullmq")
WEEKENDS = [
    *(
        pytest.param(library, JOBS, id=library, marks=[] if library in ALWAYS_WHOLE else pytest.mark.repeats)
        for library in toolchains.LONG_WEEKENDS
    ),
    *(
        pytest.param(library, TENTH, id=f"{library}-tenth")
        for library in toolchains.LONG_WEEKENDS
        if library not in ALWAYS_WHOLE
    ),
]


@pytest.mark.slow
@pytest.mark.parametrize(("library", "jobs"), WEEKENDS)
def test_long_weekend(assert_passes, library, jobs):
    assert JOBS > 0 and JOBS % 100 == 0, "ARMAZEM_JOBS must be a multiple of 100"
    assert_passes(toolchains.LONG_WEEKENDS[library](), jobs)
