"""bundles/haproxy.cfg: one address on a client's own computer, for networks in which no address can move."""

from __future__ import annotations

from cluster import templates
from cluster.machines.plan import Plan


def configuration(plan: Plan) -> str:
    http = plan.ports["port"]

    def servers(port: int, options: str = "") -> str:
        lines = (f"  server {host.name} {host.endpoint(port)} {options.format(host.name)}" for host in plan.hosts)
        return "\n".join(map(str.rstrip, lines))

    def section(name: str, port: int) -> str:
        choices = (f"  use-server {host.name} if {{ srv_is_up(ready/{host.name}) }}" for host in plan.hosts)
        return templates.text(
            "haproxy/client-port.cfg.in",
            NAME=name,
            PORT=port,
            CHOICES="\n".join(choices),
            SERVERS=servers(port, "track patient/{}"),
            LIVE_SERVERS=servers(port, "track live/{}"),
        )

    text = templates.text("haproxy/client.cfg.in", TLS=" check-ssl verify none" * plan.tls, SERVERS=servers(http))
    ports = {"http": http, "redis": plan.ports["redis-port"]}
    return text + "".join(section(name, port) for name, port in ports.items() if port)
