"""The start and the status of the containers say what CockroachDB needs. Docker is a stand-in."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.settings import ROOT
from containers import render, system
from containers.__main__ import welcome
from containers.layout import Choices, Deployment


@pytest.mark.parametrize("store", ["cockroach", "patroni"])
def test_the_conditions(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, store: str
) -> None:
    deployment = Deployment(tmp_path, Choices(net="10.0.0", store=store))
    render.render(deployment)
    nginx = {"service": "nginx", "name": "nginx", "state": "running", "health": None, "started": "now"}
    monkeypatch.setattr(system, "Compose", lambda _: SimpleNamespace(containers=lambda: [nginx]))
    for command in welcome, lambda _: system.Containers(deployment).print_health():
        command(deployment)
        said = capsys.readouterr().out
        assert {word in said for word in ("Untested", "COCKROACH_LICENSE", "BACKUP")} == {store == "cockroach"}


def test_the_console_has_an_operator(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    deployment = Deployment(tmp_path, Choices(net="10.0.0", store="cockroach"))
    render.render(deployment)
    welcome(deployment)
    password = tmp_path / "secrets/cockroach-operator"
    assert f"user operator, password: cat {password}" in capsys.readouterr().out
    roles = (tmp_path / "config/cockroach/roles.sql").read_text()
    assert f"""USER "operator" WITH PASSWORD '{password.read_text()}'""" in roles


def test_the_start_says_it_before_the_build(tmp_path: Path) -> None:
    """The output is a pipe, and the first command that fetches or builds an image ends the start at once."""
    script = """
import os, sys
import containers.__main__ as main
main.compose.engine, main.check_ports = lambda: (8, 64 << 30), lambda *_: None
main.images.get_images = main.images.build_store_image = lambda *_, **__: os._exit(9)
main.main(["start", "--store", "cockroach", "--data", sys.argv[1]])"""
    (tmp_path / "docker").symlink_to("/bin/true")
    command = [sys.executable, "-Bc", script, tmp_path / "data"]
    variables = {"PYTHONPATH": str(ROOT / "scripts"), "PATH": str(tmp_path)}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 9 and "Untested" in done.stdout and "--store patroni" in done.stdout, done
