"""Gives a campaign its own network and mounts, which disappear with its last process."""

import os
import subprocess
import sys

INSIDE = "--inside"


def enter_namespaces(*options: str) -> None:
    """Runs this program again, with these options and INSIDE. It returns only if that is not permitted."""
    unshare = ["unshare", "--net", "--mount", "--"]
    if os.geteuid() != 0 or subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL, check=False).returncode:
        return
    with_loopback = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    os.execvp("unshare", [*unshare, *with_loopback, sys.executable, *sys.orig_argv[1:], *options, INSIDE])
