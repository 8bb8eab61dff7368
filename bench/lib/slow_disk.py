"""Simulates the volumes of a cloud."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

from lib.processes import Processes

SLOW_DISK_METHOD = "Each sync of each server takes 1.5 ms more."


@contextmanager
def slow_syncs(processes: Processes) -> Iterator[None]:
    """It applies to the servers that start inside the block."""
    source, library = Path(__file__).parents[1] / "slow_disk.cc", processes.scratch / "slow_disk.so"
    processes.run("build", ["c++", "-shared", "-fPIC", "-o", library, source], 120)
    with mock.patch.dict(os.environ, LD_PRELOAD=str(library)):
        yield
