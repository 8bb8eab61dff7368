"""One cluster of three machines for all tests that need one, because a start takes a minute."""

import shutil
from pathlib import Path

import pytest

from machines.network import capture, why_not_here
from machines.operator_at_work import operator_at_work
from machines.traffic import CACHE_TTL_SECONDS
from released.conftest import program_0_2_0  # noqa: F401 (a fixture)
from released.history import program_of


@pytest.fixture(scope="session")
def last_release() -> Path:
    return program_of("eb32ec2a", "ARMAZEM_RELEASED_0_5_0_BIN")


@pytest.fixture(scope="session")
def namespaces():
    if reason := why_not_here():
        pytest.skip(f"not run: {reason}")


@pytest.fixture(scope="module")
def operator(namespaces, last_release, tmp_path_factory):
    """The machines have today's scripts with the program of the last release, and have been started together."""
    if not shutil.which("tcpdump"):
        pytest.skip("not run: tcpdump is not installed")
    with operator_at_work() as working, capture(working.network, working.network.folder / "between.pcap"):
        try:
            working.add_to_file(f'[settings]\ncache-ttl = "{CACHE_TTL_SECONDS}s"\n')
            working.prepare(working.make_package(last_release))
            working.first_words = working.start_together()
            yield working
        finally:
            working.keep_logs(tmp_path_factory.mktemp("logs"))


@pytest.fixture(autouse=True)
def show_figures(capsys):
    yield
    if text := capsys.readouterr().out:
        with capsys.disabled():
            print(f"\n{text}", end="")
