"""The released programs themselves, and the servers that they share with today's."""

from pathlib import Path

import pytest

from compatibility.conftest import schema, virtual_host  # noqa: F401 (fixtures)
from released.history import program_of

MARKERS = (
    "older_program: needs the program of a release before the last, whose first build takes minutes",
)


def pytest_configure(config: pytest.Config) -> None:
    for marker in MARKERS:
        config.addinivalue_line("markers", marker)


@pytest.fixture(scope="session")
def released_program():
    return program_of("8fe25fe", "ARMAZEM_RELEASED_BIN")


@pytest.fixture(scope="session")
def program_0_2_0() -> Path:
    return program_of("a593ab0", "ARMAZEM_RELEASED_0_2_0_BIN")


@pytest.fixture(scope="session")
def program_0_3_0() -> Path:
    return program_of("f91dfdf", "ARMAZEM_RELEASED_0_3_0_BIN")


@pytest.fixture(scope="session")
def program_0_4_0() -> Path:
    return program_of("0028973", "ARMAZEM_RELEASED_0_4_0_BIN")


@pytest.fixture(scope="session")
def program_0_5_0() -> Path:
    return program_of("eb32ec2a", "ARMAZEM_RELEASED_0_5_0_BIN")
