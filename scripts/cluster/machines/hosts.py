"""The machines of a cluster, and what runs on each. Both follow from a machine's number."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.front import bracketed
from cluster.ports import DEFAULT_BASE, Ports

SERVERS = 3  # Machines with the numbers 1 to 3 have the servers; the others only an API and a worker.
THREADS_MAX = {"serve": 8, "worker": 2}  # Each has a connection to the store.
# An API and a worker open up to 20 of PostgreSQL's 200 connections.
MACHINES_MAX = 9
PORTS = Ports(DEFAULT_BASE)
DEFAULT_LINK_PORT = DEFAULT_BASE + 900
REPORT_PORTS = DEFAULT_BASE + 910
FLOATING_ADDRESS = "floating-address"

OF_EVERY_MACHINE = ("api", "api-resp", "worker")
OF_SERVERS = ("postgres", "patroni", "etcd", "etcd-peer", "rabbitmq", "rabbitmq-distribution", "rabbitmq-management")


@dataclass(frozen=True)
class Host:
    name: str
    address: str
    number: int

    @property
    def has_servers(self) -> bool:
        return self.number <= SERVERS

    @property
    def redis_numbers(self) -> list[int]:
        """redis-N and redis-(N+3) have the same keys. The second is on the next machine."""
        return [self.number, SERVERS + (self.number - 2) % SERVERS + 1] if self.has_servers else []

    @property
    def report_port(self) -> int:
        return REPORT_PORTS + self.number

    @property
    def domain(self) -> str:
        """In its certificate. PORT.DOMAIN names one of its ports."""
        return f"{self.name}.machine.armazem"

    def endpoint(self, port: int) -> str:
        return f"{bracketed(self.address)}:{port}"

    def ports(self) -> list[int]:
        """Those that the other machines use."""
        kinds = OF_EVERY_MACHINE + OF_SERVERS * self.has_servers
        cache = [PORTS.of(kind, number) for kind in ("redis", "redis-bus") for number in self.redis_numbers]
        return sorted([self.report_port, *(PORTS.of(kind, self.number) for kind in kinds), *cache])

    def ports_without_password(self) -> list[int]:
        """Of `ports`. Only the machines with servers may use them."""
        buses = [PORTS.of("redis-bus", number) for number in self.redis_numbers]
        return [PORTS.of("etcd-peer", self.number), *buses] if self.has_servers else []
