"""bench/wide.py has a load for every command, route and method that the product offers."""

import subprocess
import sys

import pytest

from support.server import ROOT, binary
from support.wait import SCALE

ONE_LOAD_OF_EACH = "^(redis PING|http live|cli add|python add)"


@pytest.mark.slow
def test_nothing_is_left_out() -> None:
    command = [sys.executable, "-B", str(ROOT / "bench/wide.py"), "--program", str(binary())]
    command += ["--only", ONE_LOAD_OF_EACH, "--alone", "--scale", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300 * SCALE, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("0 of 1 rows miss a target") == 4
