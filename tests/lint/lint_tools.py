"""Finds the tools of lint.py, and installs each when it is first needed."""

import shutil
import subprocess
from pathlib import Path

from lint_run import ROOT, CannotCheck, run
from support import npm, pypi

NODE_PACKAGE = Path(__file__).resolve().parent


def from_debian(name: str) -> Path:
    if not shutil.which(name):
        try:
            run(["bash", "-c", ". scripts/packages.sh && need_packages lint"], ROOT)
        except CannotCheck as why:
            raise CannotCheck(f"{name} could not be installed: {why}") from None
    found = shutil.which(name)
    if not found:
        raise CannotCheck(f"{name} is not installed. Install it, or put it on PATH.")
    return Path(found)


def from_pypi(name: str) -> Path:
    try:
        return Path(pypi.program(name, name))
    except pypi.NotInstalled as why:
        raise CannotCheck(str(why)) from None


def from_npm(name: str) -> Path:
    from_debian("npm")
    try:
        return Path(npm.install(NODE_PACKAGE)) / ".bin" / name
    except (AssertionError, OSError, subprocess.SubprocessError) as why:
        raise CannotCheck(f"{name} could not be installed: {why}") from None
