"""Starts a server with default settings in a real cgroup. Where none can be made, the test is skipped."""

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.resp_checks import REDIS_PORT, MiB
from support.server import Server, binary
from support.small_memory import make_cgroup


def entering(group: Path) -> list[str]:
    """Returns a `prefix` that runs the program in this group."""
    return ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', str(group)]


@contextlib.contextmanager
def memory_group(mebibytes: int) -> Iterator[Path]:
    if os.environ.get("ARMAZEM_URL") or re.search(rb"__[at]san_init", Path(binary()).read_bytes()):
        pytest.skip("it needs a server of its own, without the memory that a sanitizer takes")
    try:
        group = make_cgroup(mebibytes * MiB)
    except OSError as reason:
        pytest.skip(f"no cgroup can be made: {reason}")
    try:
        yield group
    finally:
        group.rmdir()


@contextlib.contextmanager
def contained_server(mebibytes: int, *arguments: str, data: Path | None = None) -> Iterator[Server]:
    with (
        memory_group(mebibytes) as group,
        contextlib.closing(Server(*REDIS_PORT, *arguments, data=data, prefix=entering(group))) as server,
    ):
        try:
            yield server.start()
        finally:
            status = Path(f"/proc/{server.pid}/status")
            peak = re.search(r"VmHWM:\s+(\d+)", status.read_text()) if status.exists() else None
            print(f"The peak was {int(peak[1]) >> 10} of {mebibytes} MiB." if peak else "The server has ended.")
        assert peak, server.log()
