"""Starts, stops, kills and restarts the server under test; knows how to fail with its log in hand."""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from urllib.parse import urlsplit

from support.certificate import Certificate
from support.http_raw import SecureAddress
from support.log_reader import LogReader
from support.thread_times import busy_seconds
from support.wait import SCALE

ROOT = Path(__file__).resolve().parents[2]
START_SECONDS = 60 * SCALE
STOP_SECONDS = 60 * SCALE
# The HTTP tests over TLS: every server speaks it, and so does whoever connects to its address.
TLS = os.environ.get("ARMAZEM_TEST_TLS") == "1"
TEXT_LOG_LINE = re.compile(r"\d\d:\d\d:\d\d\.\d+ ")
SANITIZER_MARKS = (
    "ERROR: AddressSanitizer",
    "runtime error:",
    "WARNING: ThreadSanitizer",
    "LeakSanitizer",
)


class StartFailed(AssertionError):
    pass


def binary():
    # Absolute, because the disk-full test enters another mount namespace, which changes the working directory.
    path = Path(os.environ.get("ARMAZEM_BIN", ROOT / "build/release/bin/armazem")).absolute()
    assert os.access(path, os.X_OK), f"no executable at {path}: build first or set ARMAZEM_BIN"
    return str(path)


def child_environment(extra=None):
    """Ours without ARMAZEM_*: those steer the tests, and the server refuses settings it doesn't know."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("ARMAZEM_")}
    if size := os.environ.get("ARMAZEM_TEST_KEY_FILTER"):
        clean |= {"ARMAZEM_KEY_FILTER": size, "ARMAZEM_CHECK_KEY_FILTER": "true"}
    if setting := os.environ.get("ARMAZEM_TEST_COMMIT_PIPELINE"):
        clean["ARMAZEM_COMMIT_PIPELINE"] = setting
    return {**clean, **(extra or {})}


def assert_no_sanitizer_report(log):
    for mark in SANITIZER_MARKS:
        assert mark not in log, f"sanitizer report in the server's log:\n{log[-8000:]}"


def run_to_exit(*args, env=None, seconds=20, prefix=()):
    """Runs the binary expecting it to end by itself: (exit code, everything it printed)."""
    try:
        done = subprocess.run(
            [*prefix, binary(), *map(str, args)],
            env=child_environment(env), stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=seconds * SCALE,
        )
    except subprocess.TimeoutExpired as late:
        raise AssertionError(f"did not end by itself: {args}\n{(late.output or b'').decode('utf-8', 'replace')}")
    printed = done.stdout.decode("utf-8", "replace")
    assert_no_sanitizer_report(printed)
    return done.returncode, printed


class External:
    """A server somebody else runs (ARMAZEM_URL): it can be spoken to, not started or stopped."""

    owned = False

    def __init__(self, url):
        parts = urlsplit(url)
        assert parts.scheme == "http" and parts.hostname, f"ARMAZEM_URL must be http://host:port, not {url!r}"
        self.address = (parts.hostname, parts.port or 80)

    def log(self):
        return "(external server: its log is not ours)"

    def close(self):
        pass


class Server:
    owned = True

    def __init__(self, *args, data=None, env=None, prefix=()):
        """`prefix` is a command that execs the server in its place (nsenter), so that the pid stays the server's."""
        self.scratch = Path(tempfile.mkdtemp(prefix="armazem-test-"))
        self.data = Path(data) if data else self.scratch / "data"
        if data is None:
            self.data.mkdir(mode=0o700)
        self.args = [str(arg) for arg in args]
        self.env = env
        self.prefix = list(prefix)
        self.process = None
        self.log_reader = LogReader(self._notice_line)
        self.address = None
        self.certificate = Certificate(self.scratch).make() if TLS else None

    def start(self, port=0):
        """On a free port unless one is named. Returns after the `listening` line; the time that took is in .start_seconds."""
        command = [*self.prefix, binary(), "serve", "--port", str(port), "--data", str(self.data),
                   *(self.certificate.options if self.certificate else ()), *self.args]
        begun = time.monotonic()
        self.address = None
        self.listening = threading.Event()
        self.process = subprocess.Popen(
            command, env=child_environment(self.env), stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
        )
        self.reader = threading.Thread(target=self._read_log, args=(self.process.stderr,), daemon=True)
        self.reader.start()
        if not self.listening.wait(START_SECONDS) or self.address is None:
            code = self.process.poll()
            self._end_process()
            raise StartFailed(f"no `listening` line in JSON (exit code {code}): {command}\n{self.log()}")
        self.start_seconds = time.monotonic() - begun
        return self

    def _read_log(self, stream):
        self.log_reader.follow(stream)
        self.listening.set()  # the end of the log: the process is gone, nobody need wait longer

    def _notice_line(self, text):
        if self.address is None and '"listening"' in text:
            self._notice_listening(text)
        elif self.address is None and TEXT_LOG_LINE.match(text):
            self.listening.set()  # The default for a pipe is JSON, so the start has failed.

    @property
    def lines(self):
        """All that the server has logged by now."""
        return self.log_reader.lines()

    def _notice_listening(self, text):
        try:
            record = json.loads(text)
        except ValueError:
            return
        if record.get("msg") == "listening":
            self.address = self._reached_at(record["address"], record["port"])
            self.listening.set()

    def _reached_at(self, *address):
        if not self.certificate:
            return address
        secure = SecureAddress(address)
        secure.context = self.certificate.context()
        return secure

    @property
    def admin_address(self):
        """Of --admin-listen; it is said before `listening`."""
        line = next(json.loads(line) for line in self.lines if '"administration"' in line)
        return self._reached_at(line["address"], line["port"])

    @property
    def redis_address(self):
        """Of --redis-port; it is said before `listening`."""
        line = next(json.loads(line) for line in reversed(self.lines) if '"Redis protocol"' in line)
        return self.address[0], line["port"]

    @property
    def pid(self):
        return self.process.pid

    @property
    def resident_bytes(self):
        """Of the process, as the kernel counts them."""
        pages = int(Path(f"/proc/{self.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE")

    def busy_seconds(self, name):
        """Processor time of the threads whose name begins so."""
        return busy_seconds(self.pid, name)

    def running(self):
        return self.process is not None and self.process.poll() is None

    def log(self):
        return "\n".join(self.lines)

    def log_tail(self, lines=60):
        return "\n".join(self.lines[-lines:])

    def _end_process(self):
        if self.running():
            self.process.kill()
        self.process.wait()
        self.reader.join(timeout=5)

    def terminate(self):
        os.kill(self.pid, signal.SIGTERM)

    def wait_exit(self):
        """The exit code after a SIGTERM; a server that does not end in time is a failure."""
        try:
            code = self.process.wait(timeout=STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self._end_process()
            raise AssertionError(f"still running {STOP_SECONDS} s after SIGTERM\n{self.log_tail()}")
        self._end_process()
        assert_no_sanitizer_report(self.log())
        return code

    def stop(self):
        self.terminate()
        code = self.wait_exit()
        assert code == 0, f"exit code {code} after SIGTERM\n{self.log_tail()}"

    def kill(self):
        """kill -9, and back only when the process is gone."""
        os.kill(self.pid, signal.SIGKILL)
        self._end_process()
        assert_no_sanitizer_report(self.log())

    @contextlib.contextmanager
    def paused(self):
        os.kill(self.pid, signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.pid, os.WSTOPPED)  # It returns when every thread has stopped.
            yield
        finally:
            os.kill(self.pid, signal.SIGCONT)

    def snapshot(self, target):
        """Copies the data directory of the running server at one moment, as the snapshot of a volume does."""
        with self.paused():
            return shutil.copytree(self.data, target)

    def restart(self):
        """A new process on the same data directory, on another free port."""
        assert not self.running()
        return self.start()

    def close(self):
        try:
            if self.running():
                self.stop()
        finally:
            if "ARMAZEM_KEEP_DATA" in os.environ:  # for looking at a failure
                print(f"kept: {self.scratch}")
            else:
                shutil.rmtree(self.scratch, ignore_errors=True)
