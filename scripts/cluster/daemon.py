"""One supervised process. It has its own session and a pid file. A stop sends a signal, and kills the process after
a deadline."""
import contextlib
import os
import signal
import subprocess
import threading

from cluster import processes
from cluster.waiting import TimedOut, until

# Children of this process. We must reap them; otherwise a killed daemon stays a zombie and holds its lock files.
_children = {}
_children_lock = threading.Lock()
# It runs its arguments when it has read a line, and ends if its input is closed before that.
_GATE = ["/bin/sh", "-c", 'read -r _ && exec "$@" </dev/null', "sh"]


class Daemon:
    """Any process may call these methods, because the state is in the pid file and in /proc, not in this object."""

    def __init__(self, name, pid_file, log):
        self.name = name
        self.pid_file = pid_file
        self.log = log
        # Pids of more processes that belong to it, although they have left its session.
        self.strays = list

    def identity(self):
        """The process that was started last, running or not. None if there was none."""
        return processes.Identity.read(self.pid_file)

    def running(self):
        """The pid, or None."""
        identity = self.identity()
        if identity is None:
            return None
        self._reap(identity.pid)
        return identity.pid if identity.runs() else None

    def family(self):
        """Pids of the process and of everything that it has started."""
        identity = self.identity()
        return sorted({*processes.family_of(identity), *self.strays()}) if identity else []

    def start(self, command, environment, directory):
        """The command must stay in the foreground and use exec, so that its pid is the daemon's. Its own session
        protects it from Ctrl-C and a closed terminal. It runs only after its pid is recorded, or nobody could stop it."""
        with self.open_log() as log:
            child = subprocess.Popen(
                [*_GATE, *command], env=environment, cwd=directory, start_new_session=True,
                stdin=subprocess.PIPE, stdout=log, stderr=subprocess.STDOUT,
            )
        with child.stdin as gate:
            with _children_lock:
                _children[child.pid] = child
            # The child stays in /proc until it is reaped, so its start time can always be read.
            processes.Identity.of(child.pid).write(self.pid_file)
            gate.write(b"\n")
        return child.pid

    def open_log(self):
        """Opened for appending; only the owner can read it."""
        return open(self.log, "ab", opener=_private)

    def stop(self, number=signal.SIGTERM, seconds=30, say=print):
        """Sends SIGCONT first, because a paused process does not see other signals. Returns True if the process did
        not have to be killed."""
        identity = self.identity()
        if identity is None:
            return True
        polite = True
        if identity.runs():
            self._signal_family(signal.SIGCONT)
            try:
                identity.signal(number)
                until(lambda: not self.running(), seconds, f"{self.name} to end")
            except KeyboardInterrupt:  # The next start would take a process that is ending for a running one.
                with contextlib.suppress(TimedOut):
                    until(lambda: not self.running(), seconds, f"{self.name} to end")
                raise
            except TimedOut:
                polite = False
                say(f"{self.name} did not end within {seconds} s of {signal.Signals(number).name}: SIGKILL")
        self._end_family()
        self.pid_file.unlink(missing_ok=True)
        return polite

    def kill(self):
        """kill -9 of the process and all its children. Returns when they have ended. Leaves the pid file, as a crash
        would."""
        if self.identity() is not None:
            self._end_family()

    def pause(self):
        """SIGSTOP. The kernel still accepts connections for the process, but it does not answer."""
        self._signal_running_family(signal.SIGSTOP)
        until(self.paused, 10, f"{self.name} to be paused")

    def resume(self):
        self._signal_running_family(signal.SIGCONT)
        until(lambda: not self.paused(), 10, f"{self.name} to be resumed")

    def paused(self):
        identity = self.identity()
        return identity is not None and processes.is_paused(identity)

    def log_tail(self, lines=25):
        try:
            with open(self.log, "rb") as log:
                log.seek(max(0, os.path.getsize(self.log) - 64 * 1024))
                return log.read().decode("utf-8", "replace").splitlines()[-lines:]
        except OSError:
            return []

    def _signal_running_family(self, number):
        if not self.running():
            raise RuntimeError(f"{self.name} is not running")
        self._signal_family(number)

    def _signal_family(self, number):
        """Signals the process first, so that it cannot replace the children that are being stopped."""
        leader = self.identity().pid
        for pid in sorted(self.family(), key=lambda pid: pid != leader):
            processes.send(pid, number)

    def _end_family(self):
        def gone():
            self._signal_family(signal.SIGKILL)  # again, because a dying parent may have forked
            self._reap(self.identity().pid)
            return not self.family()
        until(gone, 20, f"{self.name} to be gone after SIGKILL", every=0.02)

    @staticmethod
    def _reap(pid):
        with _children_lock:
            child = _children.get(pid)
            if child is not None and child.poll() is not None:
                del _children[pid]


def _private(path, flags):
    return os.open(path, flags, 0o600)
