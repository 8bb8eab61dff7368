"""A process beside each PostgreSQL node. It starts a failover in two cases that only the node's machine can know.

- Patroni has ended. The guard ends the rest of the node and gives up its lease in etcd, so the standby need not wait
  until it expires. Only the kernel's list of processes counts: a node that is slow, paused or cut off keeps its lease.
- The primary's disk is full, and that of the synchronous standby is not. PostgreSQL would refuse writes, but run on as
  long as it can reuse its log files. The guard stops it, and Patroni hands over as after any crash.

Without a guard, as when the whole machine is lost, the lease expires.
"""

from __future__ import annotations

import base64
import contextlib
import signal
import sys
import time
from pathlib import Path

from cluster import Cluster, processes
from cluster.etcd_members import ask, log_in
from cluster.machines.machine import Machine
from cluster.patroni import PatroniNode
from cluster.settings import BUNDLE
from cluster.waiting import TimedOut, until

LEADER_KEY = "/service/armazem/leader"
LEASE_SECONDS = 20  # 'ttl' in patroni.yml.in
LOOK_SECONDS = 0.1
DISK_LOOK_SECONDS = 0.5
FULL_BYTES = 4 << 20  # two log files
ROOMY_BYTES = 64 << 20


def say(text: str) -> None:
    with contextlib.suppress(OSError):  # The log may be on the full disk.
        print(f"{time.strftime('%Y-%m-%d %H:%M:%S')} guard: {text}", flush=True)


def stop_if_full(node: PatroniNode) -> None:
    if node.free_bytes() >= FULL_BYTES or not node.is_primary():
        return
    standby = node.tier.synchronous_standby()
    if standby is None or standby.free_bytes() < ROOMY_BYTES:
        return  # Nobody could do better, and reads still work.
    postmaster = int((node.database / "postmaster.pid").read_text().partition("\n")[0])
    if postmaster in node.backends():
        processes.send(postmaster, signal.SIGQUIT)  # A clean stop would need room for a checkpoint.
        say(f"the disk of {node.name} is full; stopped PostgreSQL, so that {standby.name} takes over")


def release_lease(node: PatroniNode) -> bool:
    """False if no node of etcd could do it. A start ends this guard before it launches the node again, so a lease
    under the node's name is that of the dead process."""
    key = base64.b64encode(LEADER_KEY.encode()).decode()
    for etcd in node.tier.etcd:
        if not etcd.running() or etcd.daemon.paused():
            continue
        with contextlib.suppress(OSError):
            token = log_in(etcd.port, node.settings.secret("etcd"))
            for leader in ask(etcd.port, "kv/range", {"key": key}, token).get("kvs", []):
                if base64.b64decode(leader["value"]).decode() == node.name:
                    ask(etcd.port, "lease/revoke", {"ID": leader["lease"]}, token)
                    say(f"all processes of {node.name} have ended; gave up its lease as the primary")
            return True
    return False


def guard(node: PatroniNode) -> None:
    patroni = node.daemon.identity()
    if patroni is None:
        return
    next_look = 0.0
    while patroni.runs():
        if time.monotonic() >= next_look:
            with contextlib.suppress(OSError, ValueError):  # The node is being created, or has just stopped.
                stop_if_full(node)
            next_look = time.monotonic() + DISK_LOOK_SECONDS
        time.sleep(LOOK_SECONDS)
    if node.daemon.identity() != patroni:
        return
    node.daemon.kill()  # Raises if a process survives, and then the lease stays.
    with contextlib.suppress(TimedOut):
        until(lambda: release_lease(node), LEASE_SECONDS, "etcd to answer", every=0.5)


if __name__ == "__main__":
    data = Path(sys.argv[1])
    guard((Machine.installed(data) if (data / BUNDLE).exists() else Cluster.load(data)).components[sys.argv[2]])
