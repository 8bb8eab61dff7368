"""What the disks of the three RabbitMQ nodes say about the next start, natively and in containers.

deploy/rabbitmq/start-node.sh brings a node with an empty disk back into the cluster.
"""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from pathlib import Path

from cluster import templates
from cluster.settings import write_private


@dataclass(frozen=True)
class Disk:
    name: str  # of the component or service
    node: str  # Erlang's name
    base: Path  # RABBITMQ_MNESIA_BASE

    @property
    def data(self) -> Path:
        return self.base / self.node

    def has_data(self) -> bool:
        """A node that was interrupted while it joined has nothing of value."""
        return self.data.is_dir() and any(self.data.iterdir()) and not (self.base / "returning.joins").exists()

    def is_returning(self) -> bool:
        return any(self.base.glob("returning.*"))


class BrokerDisks:
    def __init__(self, disks: list[Disk], founded: Path) -> None:
        """`founded` is a file on none of the disks. It tells lost disks from an interrupted first start."""
        self.disks = disks
        self.founded = founded

    def with_data(self) -> list[Disk]:
        return [disk for disk in self.disks if disk.has_data()]

    def is_founded(self) -> bool:
        """A second node has joined the first at some time, and one of them still has its data."""
        kept = self.with_data()
        return bool(kept) and (self.founded.exists() or kept != self.disks[:1])

    def remember(self) -> None:
        """Call it before and after each start."""
        if not self.is_founded():
            self.founded.unlink(missing_ok=True)
        elif not self.founded.exists():
            write_private(self.founded, "")

    def lost(self) -> list[Disk]:
        return [disk for disk in self.disks if not disk.has_data()] if self.is_founded() else []

    def require_majority(self, stop_command: str) -> None:
        lost = self.lost()
        if len(lost) > 1:
            last = self.with_data()[0]
            raise RuntimeError(
                f"{lost[0].name} and {lost[1].name} have no data, and {last.name} alone cannot continue the queues.\n"
                "If you can, bring back the data of one of them. Otherwise start a new broker. Writes that are only in "
                f"the queue are then lost:\n  {stop_command}\n  {move_away([last])}\nThen start again."
            )

    def do_not_wait_for_the_lost(self) -> None:
        """Call it while no node runs. RabbitMQ 3 waits for the node that stopped last, which may be the lost one. The
        messages do not depend on this: each queue elects the member that has them all."""
        if self.lost():
            first = self.with_data()[0]
            if (first.data / "schema.DAT").exists():
                write_private(first.data / "force_load", "")

    def peer_settings(self, disk: Disk) -> str:
        """For rabbitmq.conf: whom this node joins if it has no data. Only the first node of a new cluster has none."""
        if self.is_founded():
            peers = self.disks
        else:
            peers = [] if disk == self.disks[0] else [self.disks[0], disk]
        return "\n".join(
            f"cluster_formation.classic_config.nodes.{at} = {peer.node}" for at, peer in enumerate(peers, 1)
        )

    def write_start_script(self, disk: Disk, config: Path) -> None:
        others = [other.node for other in self.disks if other != disk] if self.is_founded() else []
        write_private(config / "peers", " ".join(others))
        templates.render("rabbitmq/start-node.sh", config / "start-node.sh")


def move_away(disks: list[Disk]) -> str:
    """A command for the operator. It deletes nothing."""
    paths = [shlex.quote(str(disk.base)) for disk in disks]
    return " && ".join(f"mv -T --backup=numbered {path} {path}.old" for path in paths)
