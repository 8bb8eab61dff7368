"""Redis Cluster: each machine with servers has one primary, and the replica of another machine's primary.

A machine gives roles only to its own two nodes, and each node has a fixed partner. So machines may start together.
"""

from __future__ import annotations

import contextlib

from cluster import resp
from cluster.component import Component, ComponentFailed
from cluster.machines.peers import placed
from cluster.machines.reloading import POLL_SECONDS
from cluster.machines.settings import MachineSettings
from cluster.ports import LOOPBACK
from cluster.redis import NODES, PRIMARIES, RANGES, Redis, RedisTier
from cluster.waiting import TimedOut, until, until_well

JOIN_SECONDS = 180
TAKE_OVER_SECONDS = 10


class CacheNode(Redis):
    poll_seconds = POLL_SECONDS

    def view(self) -> list[list[str]]:
        return [line.split() for line in self.call("CLUSTER", "NODES").splitlines()]

    def role(self) -> str | None:
        """None for a node that is new."""
        own = next(fields for fields in self.view() if "myself" in fields[2])
        return "replica" if "slave" in own[2] else "primary" if len(own) > 8 else None

    def note(self) -> str:
        with contextlib.suppress(OSError, resp.Refused):
            return f"ok, {self.role()}"
        return "ok"

    def should_take_over(self) -> bool:
        """The primaries vote. If two stayed on one machine, the cache would not survive the loss of that machine."""
        with contextlib.suppress(OSError, resp.Refused):
            return self.number <= PRIMARIES and self.role() == "replica" and self.problem() is None
        return False


class Cache(RedisTier):
    def __init__(self, settings: MachineSettings) -> None:
        here = settings.host.redis_numbers
        self.settings = settings
        self.nodes = [placed(CacheNode(settings, number), number in here) for number in range(1, NODES + 1)]
        self.components: list[CacheNode] = [node for node in self.nodes if node.number in here]

    def before(self, stopped: list[Component]) -> None:
        for node in stopped:
            (node.home / "dump.rdb").unlink(missing_ok=True)

    def form(self) -> None:
        if any(node.answers() for node in self.components):
            return
        if not all(node.role() for node in self.components):
            try:
                until_well(self._take_roles, JOIN_SECONDS, POLL_SECONDS)
            except TimedOut as late:
                raise ComponentFailed(self.components[-1], str(late)) from None
        first = self.components[0]
        first.wait(first.problem)
        if first.should_take_over():
            with contextlib.suppress(TimedOut, resp.Refused):  # The service tries again.
                first.call("CLUSTER", "FAILOVER")
                until(lambda: first.role() == "primary", TAKE_OVER_SECONDS, f"{first.name} to be a primary")

    def partner(self, node: CacheNode) -> CacheNode:
        return self.nodes[(node.number - 1 + PRIMARIES) % NODES]

    def _take_roles(self) -> str | None:
        """One attempt. None when both nodes have their roles."""
        for node in self.nodes:
            if complaint := node.answers():
                return f"it can only join all other nodes, and {node.name} does not answer: {complaint}"
        try:
            new = [node for node in self.components if not node.role()]
            for node in new:
                if self.partner(node).role() == "replica":  # of the node that was here before
                    self.partner(node).call("CLUSTER", "FAILOVER", "TAKEOVER")
            self._forget_the_lost()
            for node in new:
                self._take_role(node)
            waiting = [node.name for node in self.components if not node.role() or not self._knows_all(node)]
            for node in self.components:
                self._meet_all(node)
        except (OSError, resp.Refused) as error:
            return f"it cannot join the other nodes: {error}"
        return f"{' and '.join(waiting)} could not join the other nodes" if waiting else None

    def _forget_the_lost(self) -> None:
        present = {node.call("CLUSTER", "MYID") for node in self.nodes}
        for node in self.nodes:
            for identity, _, flags, *_ in node.view():
                if identity not in present and "handshake" not in flags:
                    node.call("CLUSTER", "FORGET", identity)

    def _take_role(self, node: CacheNode) -> None:
        partner = self.partner(node)
        if partner.role() == "primary":
            self._replicates(node, partner.call("CLUSTER", "MYID"))
        elif partner.role() is None and node.number <= PRIMARIES:
            with contextlib.suppress(resp.Refused):  # Another node has met it. Equal epochs are then settled by gossip.
                node.call("CLUSTER", "SET-CONFIG-EPOCH", node.number)
            node.call("CLUSTER", "ADDSLOTSRANGE", *RANGES[node.number - 1])

    def _meet_all(self, node: CacheNode) -> None:
        known = "".join(fields[1] for fields in node.view())
        for other in self.nodes:
            if other is not node and f":{other.port}@" not in known:
                node.call("CLUSTER", "MEET", LOOPBACK, other.port, other.bus_port)

    def empty(self) -> None:
        """Call it while no API and no worker runs."""
        for node in self.nodes:
            if complaint := node.problem():
                raise RuntimeError(f"the cache cannot be emptied, because of {node.name}: {complaint}")
        for node in self.nodes:
            if node.role() == "primary":
                with node.connect(seconds=60) as connection:
                    connection.call("FLUSHALL")
                    if connection.call("WAIT", 1, 30_000) < 1:
                        raise RuntimeError(f"the replica of {node.name} has not been emptied")
