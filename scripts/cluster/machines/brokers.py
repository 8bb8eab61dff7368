"""RabbitMQ: one node on each machine with servers."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster.broker_disks import BrokerDisks, Disk
from cluster.component import Component, ComponentFailed
from cluster.machines.peers import Peers, placed
from cluster.machines.reloading import POLL_SECONDS
from cluster.machines.settings import MachineSettings
from cluster.rabbitmq import HEAL_SECONDS, NODES, VHOST, Epmd, RabbitMQ, RabbitMQTier
from cluster.waiting import TimedOut, until, until_well

PORT_MAPPER = Path(__file__).with_name("port_mapper.py")


class PortMapper(Epmd):
    def __init__(self, settings: MachineSettings, others: list[RabbitMQ]) -> None:
        super().__init__(settings)
        self.others = others

    def command(self) -> list[str]:
        nodes = [f"{other.node.partition('@')[0]}:{other.distribution}" for other in self.others]
        return [
            "/usr/bin/python3",
            "-I",
            "-c",
            PORT_MAPPER.read_text("utf-8"),
            super().command()[0],
            str(self.port),
            *nodes,
        ]


@dataclass(frozen=True)
class DiskElsewhere(Disk):
    peers: Peers
    number: int

    def has_data(self) -> bool:
        return self.peers.has_data(self.number, "broker")


class Disks(BrokerDisks):
    """The machines themselves remember that the cluster was founded."""

    def __init__(self, disks: list[Disk], peers: Peers) -> None:
        self.disks = disks
        self.peers = peers

    def is_founded(self) -> bool:
        kept = self.with_data()
        return bool(kept) and (self.peers.any_complete() or kept != self.disks[:1])


class Broker(RabbitMQ):
    poll_seconds = POLL_SECONDS
    start_seconds = 300  # as long as start-node.sh tries

    def takes_part(self) -> bool:
        return bool(super().takes_part()) and self.answers() is None


class Brokers(RabbitMQTier):
    def __init__(self, settings: MachineSettings, peers: Peers) -> None:
        here = settings.host.number
        self.settings = settings
        self.nodes = [placed(Broker(settings, number, self), number == here) for number in range(1, NODES + 1)]
        self.others = [node for node in self.nodes if node.number != here]
        for node in self.others:
            node.disk = DiskElsewhere(node.name, node.node, node.database, peers, node.number)
        self.disks = Disks([node.disk for node in self.nodes], peers)
        self.epmd = PortMapper(settings, self.others)
        self.components = [self.epmd, self.own] if settings.host.has_servers else []

    @property
    def own(self) -> RabbitMQ:
        return self.nodes[self.settings.host.number - 1]

    def check(self, stopped: list[Component]) -> None:
        self.programs()

    def before(self, stopped: list[Component]) -> None:
        is_first = self.disks.with_data()[:1] == [self.own.disk]
        if (
            self.own in stopped
            and is_first
            and self.disks.lost()
            and not any(node.takes_part() for node in self.others)
        ):
            self.disks.do_not_wait_for_the_lost()

    def batches(self, stopped: list[Component]) -> Iterator[list[Component]]:
        """In a new cluster, the first node must have started before another joins it."""
        yield [part for part in stopped if part is self.epmd]
        if self.own in stopped:
            first = self.nodes[0]
            if self.own is not first and not self.own.disk.has_data() and not self.disks.is_founded():
                try:
                    until_well(first.answers, first.start_seconds, POLL_SECONDS)
                except TimedOut as late:
                    machine = self.settings.server(1).name
                    raise ComponentFailed(self.own, f"it waits for {first.name} on {machine}: {late}") from None
            yield [self.own]

    def form(self) -> None:
        """Restarts this machine's node if the two others have gone on without it, or if its disk was full."""
        own = self.own
        if not own.running():
            return
        if own.disk.is_returning():
            own.wait(own.problem)
        try:
            until(lambda: not (own.problem() or own.has_stopped_queues()), HEAL_SECONDS, "a repair", every=POLL_SECONDS)
        except TimedOut:
            left_out = own.count_seen() <= NODES // 2 and any(node.count_seen() > NODES // 2 for node in self.others)
            if left_out or own.has_stopped_queues():
                own.stop(say=lambda text: None)
                own.launch()
                own.wait(own.answers)

    def unfit_for_queues(self) -> str | None:
        """A new queue gets a member on each running node. A node that is still booting counts, but crashes it."""
        with contextlib.suppress(OSError, ValueError):
            queues = self.own.api("GET", f"/queues/{VHOST}?columns=type")
            if any(queue.get("type") == "quorum" for queue in queues):
                return None
            if len(self.own.sees()) == NODES and not any(node.answers() for node in self.others):
                return None
        return "the queues need all three brokers, and not all have joined"
