"""Makes the syncs of a running server slow, on all of its threads."""

import contextlib
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest

from support.server import Server


@contextlib.contextmanager
def slow_syncs(server: Server, milliseconds: int) -> Iterator[Callable[[], bool]]:
    """A sync that is still delayed at the end of the block goes on at once. The function says if one has begun."""
    if not shutil.which("strace"):
        pytest.skip("strace is not installed")
    delay = f"inject=fdatasync:delay_enter={milliseconds}ms"
    trace = server.scratch / "syncs"
    command = ["strace", "-f", "-o", str(trace), "-e", "trace=fdatasync", "-e", delay, "-p", str(server.pid)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert strace.stderr is not None
            said = strace.stderr.readline()
            if "attached" not in said:
                pytest.skip(f"strace may not attach here: {said.strip()}")
            yield lambda: "fdatasync(" in trace.read_text()
        finally:
            strace.send_signal(signal.SIGINT)
