"""The TypeScript library while API servers of the cluster are killed: no update is lost, and a watch sees each one."""
import subprocess

import pytest

from support import npm
from support.server import ROOT
from support.wait import SCALE

LIBRARY = ROOT / "clients/typescript"


@pytest.mark.skipif(npm.MISSING is not None, reason=str(npm.MISSING))
def test_updates_and_watches_go_on(cluster):
    npm.build(LIBRARY)
    command = ["node", "test/count.mjs", "http://{}:{}".format(*cluster.front())]
    with subprocess.Popen(command, cwd=LIBRARY, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as counter:
        try:
            assert counter.stdout.readline() == "counting\n"
            for victim in ("api-1", "api-2", "api-3"):
                cluster.away([victim], "stopped")
                cluster.back([victim])
            said, _ = counter.communicate(timeout=180 * SCALE)
        finally:
            counter.kill()
    assert counter.returncode == 0
    print(f"{said.strip()} by 16 clients while three API servers were killed: none lost, none doubled")
