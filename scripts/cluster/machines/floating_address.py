"""One address for the three machines (docs/design/running-a-cluster.md). address_keeper.py is its process."""

from __future__ import annotations

import ipaddress
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from cluster import templates
from cluster.component import Component
from cluster.machines import interfaces
from cluster.machines.reloading import POLL_SECONDS
from cluster.machines.settings import MachineSettings
from cluster.redundancy import Risk

HOLDS = "ok, holds"
FOR_CLOUDS = "If this network lets no address move, use bundles/haproxy.cfg."
# It changes while the data's disk may be full.
OBSTACLE = Path("/run/armazem-address.obstacle")


class FloatingAddress(Component):
    settings: MachineSettings
    poll_seconds = POLL_SECONDS

    def __init__(self, settings: MachineSettings) -> None:
        super().__init__(settings, "address")
        self.address = settings.floating_address
        self.peers = [host for host in settings.others if host.has_servers]
        self.config = self.home / "keepalived.conf"
        self.address_file = self.home / "address"  # It has the address of the last start, until a stop.
        self.obstacle_file = OBSTACLE  # It is empty while the machine takes part in the election.

    def listens(self) -> dict[int, str]:
        return {}

    def interface(self) -> interfaces.Interface:
        host, address = self.settings.host, ipaddress.ip_address(self.address)
        own = interfaces.with_address(host.address)
        if own is None or address not in own.network or address in (own.network[0], own.network[-1]):
            raise ValueError(
                f"floating-address: {address} is no address for a computer in the local network of {host.name}, "
                f"{own.network if own else host.address}. {FOR_CLOUDS}"
            )
        return own

    def require_free(self) -> None:
        """Another machine of the cluster may hold it already."""
        own = self.interface()
        holder = "this machine" if interfaces.with_address(self.address) else own.neighbour(self.address)
        if holder and not any(own.neighbour(peer.address) == holder for peer in self.peers):
            raise ValueError(f"floating-address: {self.address} is taken by {holder}; choose a free one. {FOR_CLOUDS}")

    def files(self) -> dict[Path, str]:
        text = templates.text(
            "keepalived/keepalived.conf.in",
            INTERFACE=self.interface().name,
            ROUTER_ID=int(ipaddress.ip_address(self.address)) % 255 + 1,
            PRIORITY=250 - 50 * self.settings.host.number,
            OWN=self.settings.host.address,
            PEERS="\n".join(f"    {peer.address}" for peer in self.peers),
            ADDRESS=self.address,
        )
        return {self.config: text, self.address_file: self.address}

    def prepare(self) -> None:
        self.obstacle_file.write_text("it is starting")
        super().prepare()

    def command(self) -> list[str]:
        return [sys.executable, "-BP", "-m", "cluster.machines.address_keeper"]

    def environment(self) -> dict[str, str]:
        return {"PYTHONPATH": str(Path(__file__).parents[2])}

    def clear(self) -> None:
        super().clear()
        if not self.running() and self.address_file.exists():
            interfaces.release(self.address_file.read_text())

    def stop(self, say: Callable[..., None] = print) -> bool:
        was_polite = bool(super().stop(say))
        self.clear()
        self.address_file.unlink(missing_ok=True)
        return was_polite

    def problem(self) -> str | None:
        obstacle = self.obstacle_file.read_text()
        return f"it cannot take {self.address}: {obstacle}" if obstacle else None

    def note(self) -> str:
        return f"{HOLDS if interfaces.with_address(self.address) else 'ok, can take'} {self.address}"


def risks(tables: Mapping[str, Sequence[Sequence[object]]]) -> list[Risk]:
    """`tables` are those of status.table_of, for each machine that answers."""
    holders = [name for name, rows in tables.items() if any(str(row[5]).startswith(HOLDS) for row in rows)]
    remedy = "Let the firewalls pass VRRP (IP protocol 112) between the machines"
    return [Risk("degraded", "address", f"{' and '.join(holders)} hold it at once", remedy)] * (len(holders) > 1)
