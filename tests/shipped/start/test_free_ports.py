"""Clusters that start at the same moment get different ports."""

import contextlib
import subprocess
import sys
from subprocess import PIPE

from cluster.ports import Ports
from support.server import ROOT

CHOOSER = "from cluster.ports import pick_base; print(pick_base(), flush=True); open(0).read()"


def test_processes_that_have_bound_nothing_yet_share_no_port():
    with contextlib.ExitStack() as stack:
        command = [sys.executable, "-B", "-c", CHOOSER]
        choosers = [
            stack.enter_context(subprocess.Popen(command, cwd=ROOT / "scripts", stdin=PIPE, stdout=PIPE))
            for _ in range(14)
        ]
        ports = [port for chooser in choosers for port in Ports(int(chooser.stdout.readline())).all()]
    assert len(set(ports)) == len(ports)
