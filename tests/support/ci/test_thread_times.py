"""A server's threads come and go while a test reads their times."""

import subprocess
import sys

from support.thread_times import busy_seconds

SHORT_THREADS = """
import threading, time
end = time.monotonic() + 60
print(flush=True)
while time.monotonic() < end:
    threading.Thread(target=time.sleep, args=[0.001]).start()
"""


def test_threads_may_end_meanwhile():
    with subprocess.Popen([sys.executable, "-c", SHORT_THREADS], stdout=subprocess.PIPE) as process:
        try:
            process.stdout.readline()
            assert all(busy_seconds(process.pid) > 0 for _ in range(2000))
            assert busy_seconds(process.pid, "no such name") == 0
        finally:
            process.kill()
