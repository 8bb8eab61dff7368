"""Runs each duty in its own thread for as long as Patroni runs."""

from __future__ import annotations

import argparse
import os
import threading
import traceback
from pathlib import Path

from . import failover
from .archive.sender import Sender
from .damaged_pages import DamagedPages
from .duty import Duty
from .ended_container import EndedContainer
from .etcd_leader import EtcdLeader
from .etcd_upkeep import EtcdUpkeep
from .full_disk import FullDisk
from .hanging_disk import HangingDisk
from .held_replay import HeldReplay
from .node import Node
from .read_lease import ReadLease
from .rebuild import Rebuild
from .settings import NewSettings
from .stalled_standby import StalledStandby
from .users import become

DUTIES: list[type[Duty]] = [DamagedPages, FullDisk, HeldReplay, ReadLease, Rebuild, StalledStandby, EtcdUpkeep, Sender]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="guard", description="Looks after one node of Patroni.")
    parser.add_argument("config", type=Path, help="the node's patroni.yml, which has the addresses and passwords")
    parser.add_argument("--patroni-pid", type=int, required=True, metavar="PID")
    parser.add_argument("--own-etcd", required=True, metavar="HOST:PORT", help="the node of etcd to look after")
    parser.add_argument("--move-etcd-leader", action="store_true", help="only that node of etcd is on this machine")
    parser.add_argument("--locks", type=Path, metavar="DIR", help="the containers of all nodes hold their locks there")
    parser.add_argument("--user", help="run as this user, who need not be able to read the guard's code")
    parser.add_argument("--code", metavar="DIGEST", help="shows a later start which version of the guard runs")
    return parser.parse_args()


def main() -> None:
    given = arguments()
    if given.user:
        become(given.user)
    node = Node(given.config, given.own_etcd)
    ended = threading.Event()
    duties = [*(duty(node) for duty in DUTIES), HangingDisk(node, given.patroni_pid)]
    if given.move_etcd_leader:
        duties.append(EtcdLeader(node))
    if given.locks:
        duties += [EndedContainer(node, given.locks), NewSettings(node)]
    for duty in duties:
        # The process does not wait for them at its end: a call under way must not delay a restart of the node.
        threading.Thread(target=duty.repeat, args=(ended,), daemon=True).start()
    failover.wait_for_end(given.patroni_pid)
    ended.set()
    try:
        failover.hand_over(node, given.patroni_pid)
    except Exception:
        traceback.print_exc()
    os._exit(0)  # A normal exit would wait for the threads that send to the archive.


if __name__ == "__main__":
    main()
