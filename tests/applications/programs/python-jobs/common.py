"""What the checks share. tests/applications/endpoint.py describes the environment."""

import contextlib
import os
import subprocess
import sys
import time
from pathlib import Path

NAME = os.environ["KEY_PREFIX"].removesuffix(":")
URL = os.environ["REDIS_URL"]
WORKER_URL = os.environ["REDIS_WORKER_URL"]
SECONDS = 120
# By default, redis-py waits only 5 s for the answer to a blocking command.
PATIENT_URL = f"{URL}?socket_timeout={SECONDS}"


@contextlib.contextmanager
def worker(module, *arguments):
    """Runs a library's own program."""
    command = [sys.executable, "-m", module, *arguments]
    environment = {**os.environ, "REDIS_URL": WORKER_URL}
    with subprocess.Popen(command, cwd=Path(__file__).parent, env=environment) as process:
        try:
            yield process
        finally:
            process.terminate()


def become_worker(module, *arguments):
    os.chdir(Path(__file__).parent)
    os.execv(sys.executable, [sys.executable, "-m", module, *arguments])


def note_number(number):
    with open(os.environ["DONE_FILE"], "a") as file:
        file.write(f"{number}\n")
    time.sleep(float(os.environ["JOB_SECONDS"]))
    while os.path.exists(os.environ["DONE_FILE"] + ".hold"):
        time.sleep(0.05)


def assert_stops_cleanly(process):
    process.terminate()
    assert process.wait(SECONDS) == 0


def until(probe):
    deadline = time.monotonic() + SECONDS
    while not (found := probe()):
        assert time.monotonic() < deadline, "timeout"
        time.sleep(0.05)
    return found


def raises(kind, function):
    try:
        function()
    except kind:
        return True
    return False
