"""One cluster of three machines for all tests that need one, because a start takes a minute."""

import shutil

import pytest

from machines.network import capture, why_not_here
from machines.operator_at_work import operator_at_work
from machines.traffic import CACHE_TTL_SECONDS


@pytest.fixture(scope="session")
def namespaces():
    if reason := why_not_here():
        pytest.skip(f"not run: {reason}")


@pytest.fixture(scope="module")
def operator(namespaces, tmp_path_factory):
    """The machines have been started together."""
    if not shutil.which("tcpdump"):
        pytest.skip("not run: tcpdump is not installed")
    with operator_at_work() as working, capture(working.network, working.network.folder / "between.pcap"):
        try:
            working.add_to_file(f'[settings]\ncache-ttl = "{CACHE_TTL_SECONDS}s"\n')
            working.prepare()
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
