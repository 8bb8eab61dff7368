"""The functions that test.sh runs its stages with."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[2]


@pytest.fixture
def run_stages(tmp_path):
    """Runs lines of shell as test.sh runs a stage: (exit code, the lines that it printed)."""

    def run(lines):
        done = subprocess.run(
            ["bash", "-c", f'set -uo pipefail; . "$0/support/stages.sh"; {lines}; finish', TESTS],
            cwd=tmp_path,
            env={"PATH": os.environ["PATH"], "PYTHON": sys.executable},
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
            timeout=300,
            check=False,
        )
        return done.returncode, done.stdout.splitlines()

    return run
