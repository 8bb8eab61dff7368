"""The program of the last release, and the servers that it shares with today's."""

import pytest

from compatibility.conftest import schema, virtual_host  # noqa: F401 (fixtures)
from released.history import last_program
from support.scratch import scratch_directory


@pytest.fixture(scope="session")
def last_release():
    return last_program()


@pytest.fixture
def scratch():
    with scratch_directory() as path:
        yield path
