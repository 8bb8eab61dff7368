"""Makes the syncs or reads of a running server slow, or fail, on all of its threads."""

import contextlib
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest

from support.server import Server
from support.wait import until

DETACH_SECONDS = 3


def slow_syncs(server: Server, milliseconds: int) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "fdatasync", f"delay_enter={milliseconds}ms")


def failing_syncs(server: Server, milliseconds: int = 0) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "fdatasync", f"error=EIO:delay_enter={milliseconds}ms")


def failing_log_syncs(server: Server) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    """Each thread fails once, at the present log file. So the database opens again, by the second try at most."""
    return _injected(server, "fdatasync", "error=EIO:when=1", f"--trace-path={max(server.data.glob('*.wal'))}")


def failing_table_syncs(server: Server) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    """Each thread fails once, at one of the first table files of a new data directory."""
    first = max(int(log.stem) for log in server.data.glob("*.log"))  # RocksDB's numbers count on from its empty log.
    tables = [f"--trace-path={server.data}/{number:06}.sst" for number in range(first, first + 100)]
    return _injected(server, "fdatasync", "error=EIO:when=1", *tables)


def slow_reads(server: Server, milliseconds: int) -> contextlib.AbstractContextManager[Callable[[], bool]]:
    return _injected(server, "preadv2", f"delay_enter={milliseconds}ms")


@contextlib.contextmanager
def _injected(server: Server, call: str, fault: str, *options: str) -> Iterator[Callable[[], bool]]:
    """A call that is still delayed at the end of the block goes on at once. The function says if one has begun."""
    if not shutil.which("strace"):
        pytest.skip("strace is not installed")
    inject = f"inject={call}:{fault}"
    trace = server.scratch / call
    command = ["strace", "-f", "-o", str(trace), "-e", f"trace={call}", "-e", inject, *options]
    command += ["-p", str(server.pid)]
    # strace names each new thread. In a pipe that nobody reads, this would stop the server.
    remarks = server.scratch / f"strace-{call}"
    with remarks.open("w") as stderr, subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=stderr) as strace:
        try:
            until(lambda: "\n" in remarks.read_text(), 60, "the first line of strace", every=0.002)
            said = remarks.read_text()
            if "attached" not in said:
                pytest.skip(f"strace may not attach here: {said.strip()}")
            yield lambda: f"{call}(" in trace.read_text()
        finally:
            strace.send_signal(signal.SIGINT)
            try:
                strace.wait(DETACH_SECONDS)
            except subprocess.TimeoutExpired:
                strace.kill()  # If the server is killed while strace detaches, each waits for the other.
