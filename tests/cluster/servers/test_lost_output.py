"""A command does its work although its output cannot be written, and then says so with its exit code."""

import os
import subprocess
import sys

import pytest

from cluster import Cluster
from support.server import ROOT, binary, child_environment

PARTS = ("etcd-1", "etcd-2", "etcd-3", "redis-1", "redis-2", "redis-3", "redis-4", "redis-5", "redis-6")


@pytest.fixture(params=["a full disk", "a closed pipe"])
def output(request):
    reader, writer = os.pipe()
    os.close(reader)
    with open("/dev/full", "wb") as full, open(writer, "wb") as pipe:
        yield full if request.param == "a full disk" else pipe


def test_a_start_and_a_stop_finish(scratch, output):
    def run(action, *options):
        command = [sys.executable, "-B", "-m", "cluster", action, "--data", cluster.settings.data, *options]
        variables = child_environment({"PYTHONPATH": str(ROOT / "scripts"), "ARMAZEM_BIN": str(binary())})
        return subprocess.run(command, env=variables, stdout=output, stderr=output, timeout=300, check=False).returncode

    def running():
        return {name for name, part in cluster.components.items() if part.running()}

    cluster = Cluster.make(scratch / "data", free_ports=True, apis=1, workers=1)
    try:
        cluster.start("etcd-1", "etcd-2", "etcd-3")
        assert run("start", "--only", "redis") == 120 and running() == set(PARTS)
        assert run("stop") == 120 and running() == set()
    finally:
        cluster.stop()
