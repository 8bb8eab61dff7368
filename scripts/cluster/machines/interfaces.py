"""This machine's addresses and neighbours, through `ip`."""

from __future__ import annotations

import contextlib
import ipaddress
import json
import socket
import subprocess
from dataclasses import dataclass
from typing import Any

from cluster.component import program
from cluster.waiting import TimedOut, until

DISCARD_PORT = 9
NEIGHBOUR_SECONDS = 5


def ip(*words: str) -> Any:
    command = [program("ip", package="iproute2"), "-json", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=10, check=False)
    if done.returncode:
        raise OSError(f"ip {' '.join(words)}: {done.stderr.strip()}")
    return json.loads(done.stdout or "[]")


@dataclass(frozen=True)
class Interface:
    name: str
    network: ipaddress.IPv4Network | ipaddress.IPv6Network

    def neighbour(self, address: str) -> str | None:
        """Returns the hardware address of the computer that answers for this address."""

        def settled() -> list[Any]:
            return [
                one for one in ip("neighbour", "show", address, "dev", self.name) if "INCOMPLETE" not in one["state"]
            ]

        ip("neighbour", "flush", address, "dev", self.name)
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, self.name.encode())
            probe.sendto(b"", (address, DISCARD_PORT))  # The kernel first asks who has the address.
        with contextlib.suppress(TimedOut):
            return until(settled, NEIGHBOUR_SECONDS, "an answer", every=0.2)[0].get("lladdr")
        return None


def with_address(address: str) -> Interface | None:
    for link in ip("address", "show"):
        for entry in link.get("addr_info", []):
            if entry.get("local") == address:
                return Interface(link["ifname"], ipaddress.ip_network((address, entry["prefixlen"]), strict=False))
    return None


def release(address: str) -> None:
    """Removes the address that a killed keepalived has left."""
    if (holder := with_address(address)) and holder.network.num_addresses == 1:
        ip("address", "delete", str(holder.network), "dev", holder.name)
