"""Runs one program in a container of its own, beside the system. The host needs no client of any server."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from containers.layout import Deployment

# Its command is the rest of the arguments. Docker's client may fail if a container ends with unread input.
DRAIN_INPUT = '"$@"; code=$?; cat >/dev/null; exit $code'
LABEL = "armazem.tool"


def command(
    deployment: Deployment,
    image: str,
    *,
    connects: bool = True,
    mounts: dict[Path, str] | None = None,
    prelude: str = "",
    network: str = "",
    extras: Sequence[str] = (),
) -> list[str]:
    """Append the program and its arguments. `image` is a variable of compose.yaml, and `prelude` is shell text that
    runs first. The container is as confined as the services, and has no log, because its output may be users' data."""
    variables = deployment.variables()
    return [
        *("docker", "run", "--rm", "--interactive", "--init", "--pull=never", "--log-driver=none", "--no-healthcheck"),
        *("--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges:true", "--pids-limit=512"),
        f"--label={LABEL}",
        f"--user={variables['ARMAZEM_USER']}",
        f"--network={network or f'{deployment.project}_data'}" if connects else "--network=none",
        *extras,
        *(f"--volume={source}:{target}:ro" for source, target in (mounts or {}).items()),
        *("--entrypoint=sh", variables[image], "-c", prelude + DRAIN_INPUT, "sh"),
    ]


def remove_connected(deployment: Deployment) -> None:
    """Removes the tools' containers from the network, because Compose cannot remove a network that is in use. Such a
    container keeps running if the script that started it is killed."""
    filters = ("--filter", f"label={LABEL}", "--filter", f"network={deployment.project}_data")
    found = subprocess.run(["docker", "ps", "-aq", *filters], capture_output=True, text=True, timeout=60, check=True)
    if identifiers := found.stdout.split():
        # This fails if a container has just ended, which does no harm. If one remains, "compose down" fails.
        subprocess.run(["docker", "rm", "--force", *identifiers], capture_output=True, timeout=120, check=False)
