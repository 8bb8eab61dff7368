"""start.sh, stop.sh and test.sh reject what they do not know at once, and name the closest valid word."""
import os
import shutil
import subprocess

import pytest

from support.server import ROOT


def run_script(command):
    environment = {**os.environ, "ARMAZEM_SKIP_INSTALL": "1"}  # a script that goes on to build or start fails by the time limit
    done = subprocess.run([f"./{command[0]}", *command[1:]], cwd=ROOT, env=environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30)
    return done.returncode, done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("command, meant", [
    ("start.sh --dokcer", "--docker"),
    ("start.sh --prot 9000", "--port"),
    ("start.sh --data x --without-kyes", "--without-keys"),
    ("start.sh --cluster --wrokers 2", "--workers"),
    ("start.sh --docker --stoer postgres", "--store"),
    ("stop.sh --wiep", "--wipe"),
    ("stop.sh --docker --wiep", "--wipe"),
    ("test.sh stoer", "store"),
    ("test.sh random/simulation --sedes 3", "--seeds"),
    ("test.sh random/faults --minuets 3", "--minutes"),
])
def test_a_typo(command, meant):
    code, text = run_script(command.split())
    assert code == 2 and f"Did you mean '{meant}'?" in text, text


@pytest.mark.parametrize("command, why", [
    ("start.sh nothing", "'nothing' is unknown"),
    ("start.sh --port", "--port needs a value"),
    ("start.sh --port 99999", "port '99999' is out of range"),
    ("test.sh api --fast", "'--fast' is unknown"),
    ("test.sh random/fuzz --minutes soon", "--minutes needs a whole number"),
])
def test_other_mistakes(command, why):
    code, text = run_script(command.split())
    assert code == 2 and why in text, text


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("cockroach") is not None, reason="CockroachDB is installed")
def test_a_store_that_is_not_installed(tmp_path):
    code, text = run_script(["start.sh", "--cluster", "--sql", "cockroach", "--data", str(tmp_path)])
    assert code == 1 and "'cockroach' is not on PATH" in text and "--sql patroni" in text, text
