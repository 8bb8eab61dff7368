"""The workers were down for days. Each library can still add, inspect, retry, promote and remove its jobs."""

import os

import pytest

import toolchains

JOBS = int(os.environ.get("ARMAZEM_JOBS", "100000"))


@pytest.mark.slow
@pytest.mark.parametrize("library", toolchains.LONG_WEEKENDS)
def test_long_weekend(assert_passes, library):
    assert JOBS > 0 and JOBS % 100 == 0, "ARMAZEM_JOBS must be a multiple of 100"
    assert_passes(toolchains.LONG_WEEKENDS[library](), JOBS)
