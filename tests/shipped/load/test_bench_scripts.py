"""bench/run.py still works with this server. Its figures do not matter here."""
import shutil
import subprocess
import sys

import pytest

from support.server import ROOT, binary
from support.wait import SCALE

TARGET_MISSED = 3


@pytest.mark.skipif(not shutil.which("wrk"), reason="not run: wrk is not installed")
def test_the_server_answers_every_request_of_the_benchmark(tmp_path):
    done = subprocess.run([sys.executable, ROOT / "bench/run.py", "--quick", "--only", "armazem,get,put,memory,idle", "--threads", "1",
                           "--armazem", binary(), "--directory", tmp_path, "--out", tmp_path / "report.md"],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=240 * SCALE)
    complaints = [line for line in done.stdout.splitlines() if "!!!" in line]
    assert complaints == []
    assert done.returncode in (0, TARGET_MISSED), done.stdout[-3000:]
