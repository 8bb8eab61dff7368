"""The released program itself, and the servers that it shares with today's."""

import os
import subprocess

import pytest

from compatibility.conftest import schema, virtual_host  # noqa: F401 (fixtures)
from support.server import ROOT
from support.wait import SCALE

RELEASE = "8fe25fe"


@pytest.fixture(scope="session")
def released_program():
    """ARMAZEM_RELEASED_BIN, or built from the git history, once."""
    if given := os.environ.get("ARMAZEM_RELEASED_BIN"):
        return given
    tree = ROOT / "build" / f"released-{RELEASE}"
    program = tree / "build/release/bin/armazem"
    if program.exists():
        return program
    archive = subprocess.run(["git", "-C", ROOT, "archive", RELEASE], capture_output=True, check=False, timeout=60)
    if archive.returncode != 0:
        pytest.skip(f"the commit {RELEASE} cannot be read; use a full clone. git says: {archive.stderr.decode()}")
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True, timeout=60 * SCALE)
    options = "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF", "-DARMAZEM_SWAGGER_UI=OFF", f"-DARMAZEM_COMMIT={RELEASE}"
    for step in ["--preset", "release", *options], ["--build", "build/release", "--target", "armazem"]:
        subprocess.run(["cmake", *step], cwd=tree, check=True, timeout=1800 * SCALE)
    return program
