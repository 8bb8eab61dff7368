"""CLUSTER_SERVER_PATH chooses the servers' programs, and current_servers.py says why it cannot install them."""

import os
import platform
import subprocess
import sys

import pytest

from cluster import Cluster, postgres, server_path
from support import current_servers
from support.scratch import scratch_directory


@pytest.fixture
def folder():
    with scratch_directory() as path:
        yield path


def write_program(path, body=""):
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


def test_programs_come_from_the_folders_first(folder, monkeypatch):
    programs = {"redis-1": "valkey-server", "postgres": "postgres", "rabbitmq-1": "rabbitmq-server", "epmd": "epmd"}
    for name in programs.values():
        write_program(folder / name)
    (folder / "empty").mkdir()
    monkeypatch.setenv(server_path.VARIABLE, f"{folder / 'empty'}:{folder}")
    components = Cluster.make(folder / "data", free_ports=True, sql="single").components
    for component in "redis-1", "postgres", "epmd":
        assert components[component].command()[0] == str(folder / programs[component])
    assert components["rabbitmq-1"].command()[1].startswith(f"PATH={folder}:")
    assert components["rabbitmq-1"].environment()["PATH"].startswith(f"{folder / 'empty'}:{folder}:")


def test_a_program_that_the_folders_lack_is_the_usual_one(folder, monkeypatch):
    monkeypatch.delenv(server_path.VARIABLE, raising=False)
    usual = postgres.server_program("initdb")
    monkeypatch.setenv(server_path.VARIABLE, str(folder))
    assert postgres.server_program("initdb") == usual


def test_a_missing_folder_is_an_error(folder, monkeypatch):
    monkeypatch.setenv(server_path.VARIABLE, str(folder / "typo"))
    with pytest.raises(FileNotFoundError, match="CLUSTER_SERVER_PATH names .*typo, which is not a folder"):
        postgres.server_program("postgres")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root starts servers as other users")
def test_a_folder_that_the_servers_cannot_enter_is_an_error(folder, monkeypatch):
    folder.chmod(0o700)
    (folder / "bin").mkdir()
    monkeypatch.setenv(server_path.VARIABLE, str(folder / "bin"))
    with pytest.raises(PermissionError, match=f"may not enter {folder}\\."):
        postgres.server_program("postgres")


def install(folder):
    environment = {"PATH": str(folder), "XDG_CACHE_HOME": str(folder / "cache"), "PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, current_servers.__file__]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)


def test_without_micromamba_it_skips_and_says_why(folder):
    done = install(folder)
    assert (done.returncode, done.stdout) == (77, "")
    assert "micromamba is not installed" in done.stderr


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the current servers are set up only for x86_64")
def test_a_failed_installation_is_a_failure_and_is_not_remembered(folder):
    write_program(folder / "micromamba", "echo 'no such package'; exit 1")
    for _ in range(2):
        done = install(folder)
        assert (done.returncode, done.stdout) == (1, "")
        assert "no such package" in done.stderr and "could not be installed" in done.stderr
