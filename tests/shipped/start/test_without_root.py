"""A user who cannot install packages learns what to ask for."""

import subprocess

from support.server import ROOT


def test_the_error_has_the_whole_command(tmp_path):
    for name, text in {"id": "echo 1000", "dpkg-query": "exit 1", "apt-get": "exit 100"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    command = ["/bin/bash", "-c", ". scripts/packages.sh; need_packages zsh fish"]
    done = subprocess.run(
        command, cwd=ROOT, env={"PATH": str(tmp_path)}, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 1
    assert "apt-get update && apt-get install --no-install-recommends zsh fish" in done.stderr
