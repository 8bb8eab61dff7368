"""Installs current versions of RabbitMQ, Valkey and PostgreSQL from conda-forge, and prints how to use them.

    eval "$(python3 tests/support/current_servers.py)"

Prints `export CLUSTER_SERVER_PATH=…` (see scripts/cluster/server_path.py). Exit code 77 means that the servers are not
available on this machine, and 1 that the installation failed. Both print the reason on standard error.
"""

import os
import platform
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))

from cluster import server_path
from support import conda_forge

# Within each of these series, releases only fix bugs.
VERSIONS = {"rabbitmq-server": "4.2", "valkey-server": "9.1", "postgresql": "18"}
# RabbitMQ's programs in bin/ are wrappers that change the working directory, so its own folder comes first.
PROGRAM_FOLDERS = ("lib/rabbitmq/sbin", "bin")
SYSTEM_CACHE = Path("/var/cache")
SKIP = 77  # as in Automake


def environment_folder() -> Path:
    """In the user's cache. The servers' users cannot enter root's home, so root uses the system's cache instead."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    if server_path.closed_folder(cache):
        cache = SYSTEM_CACHE
    return cache / "armazem-servers" / "_".join(f"{name}-{version}" for name, version in VERSIONS.items())


def why_unavailable() -> str | None:
    if not shutil.which("micromamba"):
        return (
            "micromamba is not installed; it gets the current servers from conda-forge (https://mamba.readthedocs.io)"
        )
    if platform.machine() != "x86_64":
        return f"the current servers are set up only for x86_64, and this machine is {platform.machine()}"
    return None


def main() -> int:
    if reason := why_unavailable():
        print(reason, file=sys.stderr)
        return SKIP
    os.umask(0o022)  # The servers' users must be able to read the programs.
    folder = environment_folder()
    try:
        conda_forge.install(folder, *(f"{name}={version}" for name, version in VERSIONS.items()))
    except (OSError, subprocess.SubprocessError) as failure:
        print(f"The current servers could not be installed: {failure}", file=sys.stderr)
        return 1
    path = os.pathsep.join(str(folder / name) for name in PROGRAM_FOLDERS)
    print(f"export {server_path.VARIABLE}={shlex.quote(path)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
