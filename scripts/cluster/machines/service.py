"""The service of a machine, under systemd or as a daemon. It starts what has ended, and answers the other machines.

Each start is a new process, a job, so it always has the code and the templates of the installed package. The operator's
commands ask the service for a job, too: what a job launches then belongs to the service, not to the operator's session.
"""

from __future__ import annotations

import contextlib
import fcntl
import http.server
import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

from cluster import log_rotation, processes, status
from cluster.component import base_environment
from cluster.daemon import Daemon
from cluster.machines.machine import Machine
from cluster.machines.settings import DATA
from cluster.machines.stranded_clients import connections_to
from cluster.ports import LOOPBACK
from cluster.settings import write_private
from cluster.waiting import TimedOut, until

UNIT = "armazem-cluster.service"
SOCKET = DATA / "pids/service.socket"
DAEMON = Daemon("the service", DATA / "pids/service.pid", DATA / "logs/service.log")
COMMAND = [sys.executable, "-P", "-m", "cluster.machines"]
LOOK_SECONDS = 1
THOROUGH_LOOK_SECONDS = 15
AFTER_A_JOB_SECONDS = 3
TURN_SECONDS = 1200  # longer than the waits of one job
STOP_SECONDS = 300
COMPARE_SECONDS = 60
# A job restarts some components itself, which takes less time than this.
LOOKS_UNTIL_ENDED = 5


def has_systemd() -> bool:
    return Path("/run/systemd/system").is_dir()


def systemctl(*words: str) -> None:
    if subprocess.run(["systemctl", "--quiet", *words, UNIT], timeout=2 * STOP_SECONDS, check=False).returncode:
        raise RuntimeError(f"systemctl {words[0]} {UNIT} failed; see journalctl -u {UNIT}.")


def answers() -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as probe:
        probe.setblocking(False)
        return probe.connect_ex(str(SOCKET)) == 0


def forget_an_earlier_boot() -> None:
    """A pid and a start time name one process only until the machine starts again."""
    boot = f"{Path('/proc/sys/kernel/random/boot_id').read_text().strip()} {processes.stat_of(1).started}"
    file = DATA / "pids/boot"
    if file.parent.exists() and not (file.exists() and file.read_text() == boot):
        for stale in file.parent.glob("*.pid"):
            stale.unlink()
        write_private(file, boot)


def ensure_running() -> None:
    if has_systemd():
        systemctl("enable", "--now")
    elif not DAEMON.running():
        passed_on = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE", "ARMAZEM_BIN", "ARMAZEM_SLOW", "CLUSTER_SERVER_PATH")
        variables = {name: os.environ[name] for name in passed_on if name in os.environ}
        DAEMON.start([*COMMAND, "service"], base_environment() | variables, "/")
    try:
        until(answers, 60, "the service to answer", every=0.2)
    except TimedOut as late:
        raise RuntimeError(f"{late}; see {f'journalctl -u {UNIT}' if has_systemd() else DAEMON.log}.") from None


def stop() -> None:
    if has_systemd():
        systemctl("stop")
    DAEMON.stop(signal.SIGTERM, STOP_SECONDS)


def request(*words: str) -> int:
    """Has the service run a job with this process's output. Returns its exit code."""
    sys.stdout.flush()
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
        connection.connect(str(SOCKET))
        socket.send_fds(connection, [json.dumps(words).encode()], [1, 2])
        if code := connection.recv(16):
            return int(code)
    raise RuntimeError("the service has been stopped.")


@contextlib.contextmanager
def turn(seconds: float = TURN_SECONDS) -> Iterator[None]:
    """The operator's commands and the service's own jobs exclude each other. Raises TimedOut."""

    def is_taken() -> bool:
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    with open(DATA / "pids/turn", "w") as lock:
        if seconds and not is_taken():
            print("  waiting for a start that is under way …", flush=True)
        until(is_taken, seconds, "the end of the start that is under way", every=0.2)
        yield


class Reports(http.server.BaseHTTPRequestHandler):
    timeout = 10

    def do_GET(self) -> None:
        machine = Machine.installed(DATA)
        if self.path == "/configuration":
            # Only a new process has the code of the installed package.
            report = json.loads(subprocess.check_output([*COMMAND, "compare"], timeout=COMPARE_SECONDS))
        elif self.path == "/connections":
            address = machine.settings.floating_address
            report = {"connections": connections_to(address) if address else []}
        else:
            report = machine.facts() if self.path == "/facts" else status.table_of(machine.select([]))
        with contextlib.suppress(OSError):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(report).encode())

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def job(words: list[str], out: int | None = None, errors: int | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """An interrupted job leaves what the next one continues."""
    with subprocess.Popen([*COMMAND, "job", *words], stdin=subprocess.DEVNULL, stdout=out, stderr=errors) as process:
        try:
            yield process
        finally:
            process.kill()


def serve_operator(connection: socket.socket) -> None:
    connection.settimeout(10)
    words, outputs, _, _ = socket.recv_fds(connection, 4096, 2)
    try:
        if words:
            with job(json.loads(words), *outputs) as process:
                while process.poll() is None:
                    if select.select([connection], [], [], 0.2)[0]:
                        return  # Ctrl-C
                connection.send(str(process.returncode).encode())
    finally:
        for output in outputs:
            os.close(output)


def ended_during(process: subprocess.Popen[bytes], names: set[str]) -> set[str]:
    """Waits for the job that starts `names`. Returns early with components that have ended meanwhile, because the job
    may wait minutes for a server."""
    starting = set(names)
    looks: dict[str, int] = {}
    while True:
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(LOOK_SECONDS)
            return set()
        in_need = Machine.installed(DATA).in_need(thoroughly=False)
        starting &= in_need
        looks = {name: looks.get(name, 0) + 1 for name in in_need - starting}
        if ended := {name for name, count in looks.items() if count >= LOOKS_UNTIL_ENDED}:
            return ended


def look_after(thoroughly: bool) -> bool:
    """True if it has run a job."""
    names = Machine.installed(DATA).in_need(thoroughly)
    if not names:
        return False
    with contextlib.suppress(TimedOut), turn(seconds=0):
        give_up = time.monotonic() + TURN_SECONDS / 2  # The operator's commands wait for the turn.
        while True:
            say(f"looking after {', '.join(sorted(names))}")
            with job(["--wait", "10", *names]) as process:
                ended = ended_during(process, names)
            if not ended or time.monotonic() > give_up:
                return True
            names |= ended
    return False


def say(text: str) -> None:
    print(f"{time.strftime('%Y-%m-%d %H:%M:%S')} {text}", flush=True)


def watch(listener: socket.socket) -> None:
    """No error may end this loop: systemd would then kill all servers of the machine."""
    pause, next_thorough_look = LOOK_SECONDS, 0.0
    while True:
        try:
            if select.select([listener], [], [], pause)[0]:
                with contextlib.suppress(ConnectionError), listener.accept()[0] as connection:  # An operator may leave.
                    serve_operator(connection)
                continue
            if thoroughly := time.monotonic() >= next_thorough_look:
                next_thorough_look = time.monotonic() + THOROUGH_LOOK_SECONDS
            pause = AFTER_A_JOB_SECONDS if look_after(thoroughly) else LOOK_SECONDS
        except Exception:
            say(f"the service goes on after this error:\n{traceback.format_exc()}")
            pause = AFTER_A_JOB_SECONDS


def run() -> None:
    if answers():
        raise RuntimeError("the service is running already.")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    reports = http.server.ThreadingHTTPServer((LOOPBACK, Machine.installed(DATA).settings.host.report_port), Reports)
    threading.Thread(target=reports.serve_forever, daemon=True).start()
    rotation = DATA / "logs", log_rotation.LOG_BYTES_MAX, DATA.exists
    threading.Thread(target=log_rotation.keep_rotating, args=rotation, daemon=True).start()
    SOCKET.unlink(missing_ok=True)
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
            listener.bind(str(SOCKET))  # Only root may enter its folder.
            listener.listen()
            watch(listener)
    except SystemExit:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        Machine.installed(DATA).stop()
