"""The released programs themselves, and the servers that they share with today's."""

import os
import subprocess
from pathlib import Path

import pytest

from compatibility.conftest import schema, virtual_host  # noqa: F401 (fixtures)
from support.server import ROOT
from support.wait import SCALE


def program_of(commit: str, variable: str) -> Path:
    """The one that the variable names, or built from the git history, once."""
    if given := os.environ.get(variable):
        return Path(given)
    tree = ROOT / "build" / f"released-{commit}"
    program: Path = tree / "build/release/bin/armazem"
    if program.exists():
        return program
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=False, timeout=60)
    if archive.returncode != 0:
        pytest.skip(f"the commit {commit} cannot be read; use a full clone. git says: {archive.stderr.decode()}")
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True, timeout=60 * SCALE)
    options = "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF", "-DARMAZEM_SWAGGER_UI=OFF", f"-DARMAZEM_COMMIT={commit}"
    for step in ["--preset", "release", *options], ["--build", "build/release", "--target", "armazem"]:
        subprocess.run(["cmake", *step], cwd=tree, check=True, timeout=1800 * SCALE)
    return program


@pytest.fixture(scope="session")
def released_program():
    return program_of("8fe25fe", "ARMAZEM_RELEASED_BIN")


@pytest.fixture(scope="session")
def program_0_2_0() -> Path:
    return program_of("a593ab0", "ARMAZEM_RELEASED_0_2_0_BIN")
