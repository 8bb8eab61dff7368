"""A network for one test, in which every port is free."""

import contextlib
import ctypes
import os
import subprocess

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def _check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def own_network():
    """It applies to this thread, and to the threads and processes that it starts. Only root may do that."""
    with open("/proc/thread-self/ns/net") as usual:
        _check(LIBC.unshare(CLONE_NEWNET))
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True, timeout=60)
            yield
        finally:
            _check(LIBC.setns(usual.fileno(), CLONE_NEWNET))
