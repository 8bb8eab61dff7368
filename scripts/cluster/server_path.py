"""Other server programs than Debian's.

CLUSTER_SERVER_PATH lists folders, separated by colons as in PATH. The programs of RabbitMQ, Erlang, Redis or Valkey,
and PostgreSQL are taken from there first. The name has no ARMAZEM_ prefix, because `armazem` refuses such variables
unless they are its settings.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path

from cluster.component import base_environment
from cluster.settings import write_private

VARIABLE = "CLUSTER_SERVER_PATH"
RECORD = "server-path"


def closed_folder(path: Path) -> Path | None:
    """If root starts the servers, they run as other users. This is the first folder on `path` that keeps them out."""
    if os.geteuid() != 0:
        return None
    path = path.resolve()
    existing = (folder for folder in [*reversed(path.parents), path] if folder.exists())
    return next((folder for folder in existing if not folder.stat().st_mode & 0o001), None)


def folders() -> list[str]:
    """A wrong entry is an error. Otherwise a typing mistake would start Debian's server on another version's data."""
    paths = [Path(entry).absolute() for entry in os.environ.get(VARIABLE, "").split(os.pathsep) if entry]
    for path in paths:
        if not path.is_dir():
            raise FileNotFoundError(f"{VARIABLE} names {path}, which is not a folder. Correct or remove the entry.")
        if closed := closed_folder(path):
            raise PermissionError(
                f"{VARIABLE} names {path}, but the servers' users may not enter {closed}. "
                "Install the servers in another place, such as /opt, or do not start them as root."
            )
    return [str(path) for path in paths]


def candidates(*names: str) -> list[str]:
    """The programs with these names in the folders, in the order of the folders."""
    return [found for folder in folders() for name in names if (found := shutil.which(name, path=folder))]


def search_path() -> str:
    """PATH for servers that start further programs, as RabbitMQ starts Erlang."""
    return os.pathsep.join([*folders(), base_environment()["PATH"]])


def remember(data: Path) -> None:
    write_private(data / RECORD, os.pathsep.join(folders()))


def recall(data: Path) -> None:
    """The status and a rolling restart must mean the programs of the start, also where the variable is not set."""
    with contextlib.suppress(FileNotFoundError):
        os.environ.setdefault(VARIABLE, (data / RECORD).read_text())
