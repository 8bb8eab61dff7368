"""When the scripts of a cluster take a process for ended."""

import subprocess
import sys

from cluster import processes
from support.wait import until

# The main thread ends first, as it can in a server that a signal ends. The other thread lasts as long as its input.
LOSES_ITS_MAIN_THREAD = """
import ctypes, os, threading
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
"""


def test_a_process_has_ended_only_with_its_last_thread():
    """Until then it keeps its ports, so a server that is started in its place would fail."""
    with subprocess.Popen([sys.executable, "-c", LOSES_ITS_MAIN_THREAD], stdin=subprocess.PIPE) as process:
        identity = processes.Identity.of(process.pid)
        until(lambda: processes.stat_of(process.pid).state == "Z", 30, "the main thread to end")
        assert identity.runs()
        assert processes.family_of(identity) == [process.pid]

        process.stdin.close()
        until(lambda: not identity.runs(), 30, "the end, before the process is reaped")
        assert processes.family_of(identity) == []
