"""With tools that are too old, the build stops before it installs anything, and says how to get them."""

import os
import subprocess

import pytest

from support.server import ROOT


@pytest.mark.parametrize(
    ("gcc", "cmake", "is_enough"),
    [("12.2.0", "4.4.0", False), ("16.1.0", "3.25.1", False), ("", "", False), ("16.1.0", "4.10.0", True)],
)
def test_the_versions(tmp_path, gcc, cmake, is_enough):
    stubs = {"c++": f"echo {gcc}", "cmake": f"echo cmake version {cmake}", "dpkg-query": "printf installed"}
    for name, script in (stubs | {"apt-get": "exit 1"}).items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    command = ["bash", "-euo", "pipefail", "-c", ". scripts/packages.sh; need_packages build"]
    variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode == 0) == is_enough, done.stderr
    assert (f"has GCC {gcc or '(none)'}" in done.stderr and "scripts/toolchain.sh" in done.stderr) != is_enough
