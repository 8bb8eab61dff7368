"""examples/job-queue does what its README says."""

import re
import subprocess

import toolchains
from support.server import ROOT, binary, child_environment
from support.wait import SCALE


def run(*options, act="kill-the-server.mjs"):
    command = [*toolchains.node(act, ROOT / "examples/job-queue"), *options]
    return subprocess.run(
        command, env=child_environment(), capture_output=True, text=True, check=False, timeout=300 * SCALE
    )


def test_every_receipt_is_sent_through_kill_9(owns_process):
    done = run("--program", binary(), "--orders", "2000")
    assert done.returncode == 0, done.stdout + done.stderr
    *kills, result = done.stdout.splitlines()
    assert [line.startswith("kill -9 after ") for line in kills] == [True] * 3
    assert re.fullmatch(r"2000 orders, 2000 receipts: 0 lost, \d+ sent more than once", result)


def test_a_lost_disk_costs_only_the_last_orders(owns_process):
    done = run("--program", binary(), act="lose-the-disk.mjs")
    assert done.returncode == 0, done.stdout + done.stderr
    placed, forgotten = re.search(r"after (\d+) orders.*\n.* last [\d.]+ s, with (\d+) orders", done.stdout).groups()
    assert int(forgotten) < int(placed)
    assert re.search(r"20000 orders, \d+ receipts: \d+ lost", done.stdout)


def test_a_missing_server_is_named(tmp_path):
    done = run("--program", tmp_path / "absent")
    assert done.returncode == 1
    assert "absent ENOENT. Build the server with ./start.sh" in done.stderr
