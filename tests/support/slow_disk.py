"""Makes the syncs or reads of a running server slow, or fail, on all of its threads."""

import contextlib
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest

from support.server import Server

DETACH_SECONDS = 3


def slow_syncs(server: Server, milliseconds: int) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "fdatasync", f"delay_enter={milliseconds}ms")


def failing_syncs(server: Server, milliseconds: int = 0) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "fdatasync", f"error=EIO:delay_enter={milliseconds}ms")


def slow_reads(server: Server, milliseconds: int) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "preadv2", f"delay_enter={milliseconds}ms")


@contextlib.contextmanager
def _injected(server: Server, call: str, fault: str) -> Iterator[Callable[[], bool]]:
    """A call that is still delayed at the end of the block goes on at once. The function says if one has begun."""
    if not shutil.which("strace"):
        pytest.skip("strace is not installed")
    inject = f"inject={call}:{fault}"
    trace = server.scratch / call
    command = ["strace", "-f", "-o", str(trace), "-e", f"trace={call}", "-e", inject, "-p", str(server.pid)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert strace.stderr is not None
            said = strace.stderr.readline()
            if "attached" not in said:
                pytest.skip(f"strace may not attach here: {said.strip()}")
            yield lambda: f"{call}(" in trace.read_text()
        finally:
            strace.send_signal(signal.SIGINT)
            try:
                strace.wait(DETACH_SECONDS)
            except subprocess.TimeoutExpired:
                strace.kill()  # If the server is killed while strace detaches, each waits for the other.
