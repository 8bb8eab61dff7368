"""The engine goes on with a stop whose client has ended, and a start would take that container for a running one."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from support.server import ROOT, child_environment
from support.wait import until

STOP = """
from containers.compose import Compose
composer = object.__new__(Compose)
composer.variables, composer.program = {}, ["sh", "-c", "echo begun; read line < gate; echo ended", "sh"]
composer.run("down")
"""


def test_ctrl_c_lets_a_stop_end(tmp_path):
    os.mkfifo(tmp_path / "gate")
    gate = os.open(tmp_path / "gate", os.O_RDWR)
    command = ["env", "--default-signal=INT", sys.executable, "-B", "-c", STOP]
    variables = child_environment({"PYTHONPATH": str(ROOT / "scripts")})
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(command, env=variables, cwd=tmp_path, start_new_session=True, **streams) as stop:
        try:
            assert stop.stdout.readline() == "begun\n"
            until(lambda: ") S " in Path(f"/proc/{stop.pid}/stat").read_text(), 10, "its wait for Compose")
            os.killpg(stop.pid, signal.SIGINT)
            assert "Ctrl-C again" in stop.stdout.readline() + stop.stdout.readline()
        finally:
            os.write(gate, b"\n")
        said = stop.stdout.read()
    os.close(gate)
    assert said.startswith("ended\n") and "KeyboardInterrupt" in said
