"""The files and the programs of releases, from the git history."""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support.cache import CACHE
from support.server import ROOT
from support.wait import SCALE

LAST_RELEASE = "1ab7a35b"


def extract(commit: str, folder: Path, *paths: str) -> None:
    """Without `paths`, it extracts all files. It skips the test if the history is missing."""
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    archive = subprocess.run(
        ["git", "-C", ROOT, "archive", commit, *paths], capture_output=True, check=False, timeout=60 * SCALE
    )
    if archive.returncode != 0:
        pytest.skip(f"the commit {commit} cannot be read; use a full clone. git says: {archive.stderr.decode()}")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True, timeout=60 * SCALE)


def _build(commit: str, program: Path) -> None:
    """An interrupted build continues where it was. Of a finished one, only the program stays."""
    tree = program.with_name("source")
    tree.mkdir(exist_ok=True)
    extract(commit, tree)
    options = "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF", "-DARMAZEM_SWAGGER_UI=OFF", f"-DARMAZEM_COMMIT={commit}"
    for step in ["--preset", "release", *options], ["--build", "build/release", "--target", "armazem"]:
        subprocess.run(["cmake", *step], cwd=tree, check=True, timeout=7200 * SCALE)
    (tree / "build/release/bin/armazem").replace(program)
    shutil.rmtree(tree)


def _starts(program: Path) -> bool:
    """A cached program stops working when an upgrade of the system removes one of its libraries."""
    if not program.exists():
        return False
    return subprocess.run([program, "--version"], env={}, capture_output=True, check=False).returncode == 0


def last_program() -> Path:
    """Returns the program that ARMAZEM_RELEASED_BIN names. Otherwise it builds one, which all checkouts share."""
    if given := os.environ.get("ARMAZEM_RELEASED_BIN"):
        return Path(given)
    program = CACHE / "released" / LAST_RELEASE / "armazem"
    program.parent.mkdir(parents=True, exist_ok=True)
    with program.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not _starts(program):
            _build(LAST_RELEASE, program)
    return program


def instead(program: Path) -> list[str]:
    """Returns a command prefix that runs `program` instead of the one that follows."""
    return ["sh", "-c", 'shift && exec "$0" "$@"', str(program)]
