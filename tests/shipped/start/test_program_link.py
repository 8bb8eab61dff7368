"""The manual and the examples call ./armazem after ./start.sh, whatever has built the program."""

import os
import shutil
import subprocess
from pathlib import Path

from support.guide import SOURCES
from support.server import ROOT, binary, child_environment
from support.wait import until


def test_a_start_without_a_build_makes_the_link(tmp_path: Path) -> None:
    for name in ("start.sh", "scripts", *SOURCES):
        subprocess.run(["cp", "-a", "--parents", name, tmp_path], cwd=ROOT, check=True, timeout=120)
    program = tmp_path / "build/release/bin/armazem"
    program.parent.mkdir(parents=True)
    shutil.copy(binary(), program)
    log = tmp_path / "log"
    command, environment = ["./start.sh", "--port", "0"], child_environment({"ARMAZEM_SKIP_INSTALL": "1"})
    with (
        log.open("w") as out,
        subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=out, stderr=out) as server,
    ):
        try:
            until(lambda: '"listening"' in log.read_text(), 60, "the server listens")
        finally:
            server.terminate()
    assert "Building" not in log.read_text()
    assert os.path.samefile(tmp_path / "armazem", program)
