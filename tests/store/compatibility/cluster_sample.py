"""What the fixtures hold of a cluster's folder and of the bundles of several machines.

The servers of a cluster store each other's ports. So the folder has the default ones, and needs a network of its own.
"""

import subprocess
import sys
from types import SimpleNamespace

from support.server import binary, child_environment
from support.wait import SCALE

OPTIONS = "--apis 2 --workers 1 --redis-port 6379 --hosts store.example --queue-when slow --value-max 3MiB".split()
FRONT = SimpleNamespace(address=("127.0.0.1", 8000), redis_address=("127.0.0.1", 6379))
SETTINGS = 'cache-ttl = "77s"\n'
# The manual of 0.6.0 tells the operators of job queues to set these.
SETTINGS_OF_0_6_0 = f"{SETTINGS}redis-proxy-hand-over = true\nredis-outage-as-restart = true\n"
MACHINES = """[machines]
alfa = "10.0.0.1"
bravo = "10.0.0.2"
charlie = "10.0.0.3"
[api-machines]
delta = "10.0.0.4"
[settings]
redis-port = 6379
"""


def run_script(checkout, module, *arguments, cwd=None):
    """Runs a command of the cluster's scripts in `checkout`, and returns what it printed."""
    done = subprocess.run(
        [sys.executable, "-B", "-m", module, *map(str, arguments)],
        env=child_environment({"PYTHONPATH": str(checkout / "scripts"), "ARMAZEM_BIN": binary()}),
        cwd=cwd,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=600 * SCALE,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    return done.stdout
