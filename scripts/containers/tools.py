"""Runs one program in a container of its own, beside the system. The host needs no client of any server."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from containers.layout import Deployment

# Its command is the rest of the arguments. Docker's client may fail if a container ends with unread input.
DRAIN_INPUT = '"$@"; code=$?; cat >/dev/null; exit $code'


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
        f"--user={variables['ARMAZEM_USER']}",
        f"--network={network or f'{deployment.project}_data'}" if connects else "--network=none",
        *extras,
        *(f"--volume={source}:{target}:ro" for source, target in (mounts or {}).items()),
        *("--entrypoint=sh", variables[image], "-c", prelude + DRAIN_INPUT, "sh"),
    ]
