"""What the kernel says about processes, and who is still the process we started.

A pid alone proves nothing: pids are used again. The pair (pid, start time) names one process for as long as the machine
runs, so that is what pid files hold, and nothing is ever signalled unless both still match.
"""
import os
from dataclasses import dataclass
from pathlib import Path

PROC = Path("/proc")


@dataclass(frozen=True)
class Stat:
    """The fields of /proc/PID/stat that matter here (proc(5)); started is in clock ticks since boot."""

    pid: int
    state: str
    parent: int
    session: int
    started: int
    cpu_ticks: int  # including those of children that have ended
    threads: int = 1


def stat_of(pid):
    """None when there is no such process."""
    try:
        text = (PROC / str(pid) / "stat").read_text()
    except OSError:
        return None
    # The command name (field 2) may hold blanks and parentheses: the fields begin behind the last one.
    fields = text[text.rindex(")") + 2:].split()
    cpu_ticks = sum(map(int, fields[11:15]))
    return Stat(int(pid), fields[0], int(fields[1]), int(fields[3]), int(fields[19]), cpu_ticks, int(fields[17]))


def command_of(pid):
    """Empty when there is no such process."""
    try:
        return os.fsdecode((PROC / str(pid) / "cmdline").read_bytes()).split("\0")[:-1]
    except OSError:
        return []


def all_stats():
    found = (stat_of(entry.name) for entry in PROC.iterdir() if entry.name.isdigit())
    return [stat for stat in found if stat]


def is_dead(stat):
    """A zombie has already ended; only its parent has not reaped it. But the state is that of the main thread, and the
    process keeps its ports until its other threads have ended, too."""
    return stat is None or (stat.state in "ZX" and stat.threads <= 1)


def family_of(identity):
    """Pids of the process and its descendants. If the process is gone, the rest of its session (NGINX's workers
    outlive a killed master and keep its port)."""
    stats = [stat for stat in all_stats() if not is_dead(stat)]
    leader = next((stat for stat in stats if stat.pid == identity.pid), None)
    if leader and leader.started != identity.started:
        return []  # another process has this pid now, and perhaps this session
    family = {identity.pid} if leader else set()
    family |= {stat.pid for stat in stats if stat.session == identity.pid and stat.started >= identity.started}
    while True:
        more = {stat.pid for stat in stats if stat.parent in family} - family
        if not more:
            return sorted(family)
        family |= more


@dataclass(frozen=True)
class Identity:
    """Identifies one process, even after its pid is used again. The content of a pid file."""

    pid: int
    started: int

    @classmethod
    def of(cls, pid):
        stat = stat_of(pid)
        return cls(pid, stat.started) if stat else None

    @classmethod
    def read(cls, path):
        """None if the file is missing or invalid."""
        try:
            pid, started = path.read_text().split()
            return cls(int(pid), int(started))
        except (OSError, ValueError):
            return None

    def write(self, path):
        """It overwrites the file of an earlier process in place, which needs no room on the disk."""
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o666), "w") as file:
            file.write(f"{self.pid} {self.started}\n")
            file.truncate()

    def runs(self):
        stat = stat_of(self.pid)
        return not is_dead(stat) and stat.started == self.started

    def signal(self, number):
        """Signals only the process itself. It is no error if the process has already ended."""
        if self.runs():
            send(self.pid, number)


def send(pid, number):
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        pass


def memory_of(pids):
    """Memory in bytes; shared pages count once (PSS)."""
    total = 0
    for pid in pids:
        try:
            for line in (PROC / str(pid) / "smaps_rollup").read_text().splitlines():
                if line.startswith("Pss:"):
                    total += int(line.split()[1]) * 1024
        except OSError:
            pass
    return total


def is_paused(identity):
    stat = stat_of(identity.pid)
    return identity.runs() and stat is not None and stat.state == "T"


def environment_of(pid):
    """Returns None if the process has ended, or if this user may not see its environment."""
    try:
        entries = os.fsdecode((PROC / str(pid) / "environ").read_bytes()).split("\0")
    except OSError:
        return None
    return dict(entry.partition("=")[::2] for entry in entries)
