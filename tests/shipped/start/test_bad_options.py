"""Where the system cannot run, ./start.sh says the cause and the remedy in one sentence, before it builds anything."""

import os
import re
import shutil
import socket
import subprocess
import sys

import pytest

from cluster.ports import pick_base
from containers.layout import Deployment
from first_start.state import FirstStart
from support.server import ROOT

GIB = 2**30
# Answers the questions before a build, and fails at everything else.
DOCKER = """#!/bin/sh
case "$1 $2" in
  "info --format") {info} ;;
  "compose version") exit {compose} ;;
  "image inspect") case $3 in $MISSING_IMAGE) exit 1 ;; esac ;;
  "run --rm") {run} ;;
  "network ls" | "ps -aq" | "compose down") ;;
  *) echo "reached docker $1"; exit 1 ;;
esac
"""


@pytest.fixture
def start(tmp_path):
    """Runs ./start.sh on a machine with only the programs that it must have: no ip, and no git."""
    programs = tmp_path / "bin"
    programs.mkdir()
    for name, program in ("bash", shutil.which("bash")), ("dirname", shutil.which("dirname")):
        (programs / name).symlink_to(program)
    (programs / "python3").symlink_to(os.path.realpath(sys.executable))

    def run(*options, info=None, compose=0, container="true"):
        if info:
            (programs / "docker").write_text(DOCKER.format(info=info, compose=compose, run=container))
            (programs / "docker").chmod(0o755)
        command = [ROOT / "start.sh", *map(str, options), "--data", tmp_path / "data"]
        done = subprocess.run(command, env={"PATH": programs}, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 1, done
        return done.stdout + done.stderr

    return run


def machine(cpus=2, memory=8 * GIB):
    return f"echo {cpus} {int(memory)}"


def assert_one_sentence(text, cause, remedy, tmp_path):
    assert re.fullmatch(r"error: .*\.\n", text) and ". " not in text, text
    assert cause in text and remedy in text, text
    assert not (tmp_path / "data").exists()


@pytest.fixture
def free_ports():
    base = pick_base()
    return {"--port": base, "--rabbitmq-console": base + 11, "--cockroach-console": base + 12}


def words(options):
    return [word for pair in options.items() for word in pair]


@pytest.mark.parametrize(
    ("docker", "cause", "remedy"),
    [
        ({}, "docker is not installed", "apt install docker.io"),
        ({"info": "echo Cannot connect >&2; exit 1"}, "engine does not answer", "systemctl start docker"),
        ({"info": "echo 0 0; echo Cannot connect >&2"}, "engine does not answer", "systemctl start docker"),
        ({"info": "echo permission denied >&2; exit 1"}, "may not use Docker", "group docker"),
        ({"info": machine(), "compose": 1}, "Compose is not installed in version 2", "apt install docker-compose"),
        ({"info": machine(cpus=1)}, "has 1 CPU and the system needs 2", "give its machine more"),
        ({"info": machine(memory=1.9 * GIB)}, "has 1.9 GiB of memory", "run one server"),
    ],
)
def test_docker_cannot_run_the_system(start, tmp_path, docker, cause, remedy):
    assert_one_sentence(start("--docker", **docker), cause, remedy, tmp_path)


def test_cockroachdb_needs_more_memory(start, tmp_path):
    text = start("--docker", "--store", "cockroach", info=machine(memory=3.8 * GIB))
    assert_one_sentence(text, "needs 6 GiB with --store cockroach", "use --store patroni", tmp_path)


@pytest.mark.parametrize("option", ["--port", "--rabbitmq-console", "--cockroach-console"])
def test_a_port_is_taken(start, tmp_path, free_ports, option):
    with socket.create_server(("127.0.0.1", free_ports[option])):
        text = start("--docker", "--store", "cockroach", *words(free_ports), info=machine())
    assert_one_sentence(text, f"port {free_ports[option]} cannot be used", f"{option} N", tmp_path)


@pytest.mark.parametrize(
    ("options", "cause", "remedy"),
    [
        (["--status"], "nothing was ever started", "./start.sh --docker"),
        (["--backup", "monday.dump"], "nothing was ever started", "./start.sh --docker"),
        (["--backup", "monday.dump", "--api", 2], "--api would have no effect", "leave it out"),
        (["--restore", "monday.dump", "--store", "cockroach"], "--restore needs PostgreSQL", "leave out --store"),
    ],
)
def test_status_backup_and_restore_need_a_fitting_system(start, tmp_path, options, cause, remedy):
    assert_one_sentence(start("--docker", *options, info=machine()), cause, remedy, tmp_path)


def test_one_port_is_given_twice(start, tmp_path, free_ports):
    text = start("--docker", *words({**free_ports, "--rabbitmq-console": free_ports["--port"]}), info=machine())
    assert_one_sentence(text, "--port and --rabbitmq-console are both", "another port", tmp_path)


def test_a_port_of_the_native_cluster_is_taken(start, tmp_path):
    base = pick_base()
    with socket.create_server(("127.0.0.1", base)):
        text = start("--cluster", "--port", base, "--port-base", base)
    assert_one_sentence(text, f"port {base}, needed for nginx, is taken", "--port-base", tmp_path)


def test_a_machine_without_ip_and_git_gets_to_the_build(start, free_ports):
    text = start("--docker", *words(free_ports), info=machine())
    assert "reached docker build" in text and "the image of armazem could not be built" in text, text


def test_an_engine_that_cannot_run_our_containers_is_found_before_the_build(start, free_ports):
    text = start("--docker", *words(free_ports), info=machine(), container="echo operation not permitted; exit 1")
    assert "cannot read a file" in text and "operation not permitted" in text and "docker build" not in text, text


def test_a_stopped_system_pulls_its_images_and_goes_on_without_a_registry(start, free_ports, tmp_path):
    text = start("--docker", *words(free_ports), info=machine())
    assert text.count("pulling") == 1 and "keeping the images that are here" in text and "docker build" in text, text
    shutil.copy(ROOT / "deploy/images.env", tmp_path / "own.env")
    assert "pulling" not in start("--docker", "--images", tmp_path / "own.env", info=machine())


def test_the_store_can_be_changed_after_a_failed_build(start, free_ports):
    start("--docker", "--store", "cockroach", *words(free_ports), info=machine())
    assert "reached docker build" in start("--docker", "--store", "patroni", info=machine(memory=3.8 * GIB))


def test_a_system_that_has_run_is_only_warned_of_little_memory(start, tmp_path, free_ports):
    start("--docker", "--store", "cockroach", *words(free_ports), info=machine())
    (tmp_path / "data/config").mkdir()
    text = start("--docker", info=machine(memory=3.8 * GIB))
    assert "warning: Docker has 3.8 GiB" in text and "reached docker build" in text, text


@pytest.mark.parametrize("has_worked", [False, True])
def test_the_advice_after_a_failed_pull_gets_further(start, tmp_path, free_ports, has_worked):
    start("--docker", "--store", "cockroach", *words(free_ports), info=machine())
    if has_worked:
        (tmp_path / "data/config").mkdir()
        FirstStart(tmp_path / "data").passed()

    def type_in(line):
        environment = {"PATH": tmp_path / "bin", "MISSING_IMAGE": "cockroachdb/*"}
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 60}
        return subprocess.run(line, shell=True, cwd=ROOT, env=environment, check=False, **options).stdout

    text = type_in(f"./start.sh --docker --store cockroach --data {tmp_path}/data")
    assert "cannot be pulled" in text, text
    assert "reached docker build" in type_in(text.splitlines()[-1])
    chosen = Deployment.load(tmp_path / ("data-patroni" if has_worked else "data")).choices
    assert (chosen.store, chosen.port) == ("patroni", free_ports["--port"])
    assert Deployment.load(tmp_path / "data").choices.store == ("cockroach" if has_worked else "patroni")
