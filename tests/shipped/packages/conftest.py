"""All tests of a run share the builds. Those of one file share a fresh system of each release."""

import contextlib

import pytest

from shipped.packages.builds import RELEASES, Builds, new_system


@pytest.fixture(scope="session", autouse=True)
def fresh_systems():
    """Without them all tests skip, also those that only read a release's files. Otherwise their step would pass."""
    with contextlib.ExitStack() as stack:
        new_system(stack, RELEASES[0])


@pytest.fixture(scope="session")
def builds():
    with contextlib.ExitStack() as stack:
        yield Builds(stack)


@pytest.fixture(scope="module", params=RELEASES)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def made(builds, release):
    """The folder of the release's files."""
    return builds.files(release)


@pytest.fixture(scope="module")
def package(made):
    return next(made.glob("*.deb"))


@pytest.fixture(scope="module")
def system(release):
    with contextlib.ExitStack() as stack:
        fresh = new_system(stack, release)
        fresh.run("apt-get", "update")
        yield fresh


@pytest.fixture
def stack():
    with contextlib.ExitStack() as ends_with_the_test:
        yield ends_with_the_test
