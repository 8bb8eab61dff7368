"""When Patroni has ended, the guard ends the rest of the node and gives up its lease in etcd. So the standby need not
wait until the lease expires.

Only the kernel's list of processes counts: a node that is slow, paused or cut off keeps its lease. Without a guard, as
when the whole machine is lost, the lease expires.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import time
from pathlib import Path
from typing import NamedTuple

from .duty import say
from .node import LEADER_KEY, Node

LEASE_SECONDS = 20  # 'ttl' in patroni.yml.in
LOOK_SECONDS = 0.1
ETCD_SECONDS = 2  # Then the next node of etcd is asked.


class Process(NamedTuple):
    name: str
    session: int
    started: int


def is_killed(pid: int) -> bool:
    pending = re.findall(r"(?m)^(?:Sig|Shd)Pnd:\s*(\w+)", Path(f"/proc/{pid}/status").read_text(errors="replace"))
    return any(int(mask, 16) >> (signal.SIGKILL - 1) & 1 for mask in pending)


def process(pid: int) -> Process | None:
    """None if it has ended, even if its parent has not reaped it. See proc(5). A killed process that waits for a
    hanging disk has ended too, because it never returns from the kernel."""
    try:
        head, _, tail = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")
        if tail.startswith(" D") and is_killed(pid):
            return None
    except (FileNotFoundError, ProcessLookupError):
        return None
    fields = tail.split()
    return None if fields[0] in "ZX" else Process(head.partition("(")[2], int(fields[3]), int(fields[19]))


def wait_for_end(pid: int) -> None:
    first = process(pid)
    while first and (now := process(pid)) and now.started == first.started:
        time.sleep(LOOK_SECONDS)


def is_postgres_of(node: Node, pid: int) -> bool:
    """PostgreSQL leaves Patroni's session, but all its processes work in the data directory."""
    try:
        directory = os.readlink(f"/proc/{pid}/cwd").removesuffix(" (deleted)")
    except OSError:
        return False
    found = process(pid)
    return found is not None and found.name == "postgres" and directory == str(node.database.resolve())


def remains(node: Node, patroni_pid: int) -> list[int]:
    def is_of_patroni(pid: int) -> bool:
        with contextlib.suppress(PermissionError):  # /proc may hide the processes of other users.
            found = process(pid)
            return found is not None and found.session == patroni_pid
        return False

    pids = (int(name) for name in os.listdir("/proc") if name.isdigit())
    return [pid for pid in pids if pid != os.getpid() and (is_of_patroni(pid) or is_postgres_of(node, pid))]


def release_lease(node: Node) -> bool:
    """False if no node of etcd could do it. A start ends this guard before it launches the node again, so a lease
    under the node's name is that of the dead process."""
    for etcd in node.own_etcd, *node.other_etcd:
        with contextlib.suppress(OSError):
            leader = etcd.read(LEADER_KEY, ETCD_SECONDS)
            if leader and leader[0] == node.name:
                etcd.ask("lease/revoke", {"ID": leader[1]}, ETCD_SECONDS)
                say(f"all processes of {node.name} have ended; gave up its lease as the primary")
            return True
    return False


def hand_over(node: Node, patroni_pid: int) -> None:
    """If a process survives, the lease stays."""
    end = time.monotonic() + LEASE_SECONDS
    while time.monotonic() < end:
        pids = remains(node, patroni_pid)
        if not pids and release_lease(node):
            return
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.02 if pids else 0.5)
