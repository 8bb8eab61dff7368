"""Installs programs from conda-forge with micromamba."""

import fcntl
import shutil
import subprocess
from pathlib import Path

INSTALL_SECONDS_MAX = 1200
STDERR = 2  # pytest's capsys replaces sys.stderr by an object without a file descriptor.


def install(folder: Path, *packages: str) -> None:
    """Does nothing if an earlier installation into this folder was completed."""
    complete = folder / ".complete"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(folder.parent / f"{folder.name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Checkouts share the cache.
        if complete.exists():
            return
        shutil.rmtree(folder, ignore_errors=True)
        command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder)]
        command += ["--override-channels", "--channel", "conda-forge", *packages]
        subprocess.run(command, check=True, stdin=subprocess.DEVNULL, stdout=STDERR, timeout=INSTALL_SECONDS_MAX)
        complete.touch()
