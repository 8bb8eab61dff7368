"""The link: the only way between the machines. deploy/haproxy/link.cfg.in describes it."""

from __future__ import annotations

import os
import socket
import ssl
from pathlib import Path

from cluster import templates
from cluster.component import program
from cluster.haproxy import privileges
from cluster.machines.bundles import AUTHORITY, LINK
from cluster.machines.hosts import Host
from cluster.machines.reloading import ReloadedHAProxy
from cluster.machines.settings import MachineSettings
from cluster.ports import LOOPBACK, require_free

THREADS_MAX = 4
CONNECT_SECONDS = 3


class Link(ReloadedHAProxy):
    settings: MachineSettings

    def __init__(self, settings: MachineSettings) -> None:
        super().__init__(settings, "link")

    def listens(self) -> dict[int, str]:
        return {self.settings.link_port: "the link"}

    def require_ports(self) -> None:
        require_free(self.listens(), self.settings.host.address)
        require_free({port: f"the link to {host.name}" for host in self.settings.others for port in host.ports()})

    def files(self) -> dict[Path, str]:
        settings, own = self.settings, self.settings.host.ports()
        config = templates.text(
            "haproxy/link.cfg.in",
            THREADS=min(THREADS_MAX, max(1, len(os.sched_getaffinity(0)) // 4)),
            PRIVILEGES=privileges(),
            ENDPOINT=settings.host.endpoint(settings.link_port),
            CERTIFICATE=self.home / LINK,
            AUTHORITY=self.home / AUTHORITY,
            OTHERS=" ".join(host.address for host in settings.others),
            ROUTES="\n".join(self._route_to(port) for port in own),
            OWN_PORTS="\n".join(f"backend own-{port}\n  server here {LOOPBACK}:{port}" for port in own),
            OTHER_PORTS="\n".join(self._way_to(host, port) for host in settings.others for port in host.ports()),
        )
        certificates = {self.home / name: settings.bundle.files[name] for name in (AUTHORITY, LINK)}
        return certificates | {self.home / "link.cfg": config}

    def _route_to(self, port: int) -> str:
        route = f"  use_backend own-{port} if {{ ssl_fc_sni -m beg {port}. }}"
        if port not in self.settings.host.ports_without_password():
            return route
        return f"{route} {{ src {' '.join(host.address for host in self.settings.others if host.has_servers)} }}"

    def _way_to(self, host: Host, port: int) -> str:
        """HAProxy checks the other's certificate against the name that it asks for. In all protocols the client speaks
        first, so a silent connection stays on this machine, and ends."""
        return (
            f"listen {host.name}-{port}\n  bind {LOOPBACK}:{port}\n"
            "  tcp-request inspect-delay 10s\n  tcp-request content reject unless { req.len gt 0 }\n"
            f"  server {host.name} {host.endpoint(self.settings.link_port)} source {self.settings.host.endpoint(0)} "
            f"ssl crt {self.home / LINK} ca-file {self.home / AUTHORITY} verify required "
            f"sni str({port}.{host.domain}) tcp-ut 10s"
        )

    def command(self) -> list[str]:
        return [program("haproxy", package="haproxy"), "-W", "-db", "-f", str(self.home / "link.cfg")]

    def problem(self) -> str | None:
        try:
            socket.create_connection((self.settings.host.address, self.settings.link_port), CONNECT_SECONDS).close()
        except ConnectionResetError:
            pass  # It takes only the other machines.
        except OSError as error:
            return f"port {self.settings.link_port}: {error}"
        return None


def why_not(settings: MachineSettings, host: Host) -> str:
    """Connects as the link does, because the link itself only closes the connection."""
    context = ssl.create_default_context(cadata=settings.bundle.files[AUTHORITY])
    context.load_cert_chain(settings.files / LINK)
    there, here = (host.address, settings.link_port), (settings.host.address, 0)
    try:
        with socket.create_connection(there, CONNECT_SECONDS, here) as plain:
            context.wrap_socket(plain, server_hostname=f"{host.report_port}.{host.domain}").close()
        reason = "its link answers, but its service does not"
    except ssl.SSLCertVerificationError as error:
        reason = (
            f"its certificate is not that of {host.name} in this cluster, or a clock is wrong ({error.verify_message})"
        )
    except ConnectionRefusedError:
        reason = "connection refused; start its bundle there"
    except (ssl.SSLError, ConnectionError):
        reason = f"it closes the connection; start a bundle there that lists {settings.host.name}"
    except OSError as error:
        reason = f"{error.strerror or 'no answer'}; check the machine, and that firewalls let this port through"
    return f"{host.name} at {host.address}, TCP port {settings.link_port}: {reason}"
