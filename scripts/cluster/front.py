"""How clients reach a cluster: its address, TLS and API keys. NGINX and HAProxy end TLS; the APIs check the keys."""

from __future__ import annotations

import http.client
import ipaddress
import socket
import ssl
import subprocess
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from cluster import operator_settings, value_limits
from cluster.ports import LOOPBACK
from cluster.redundancy import Risk

# The same as the program's own: forward secrecy and authenticated encryption.
CIPHERS = "ECDHE+AESGCM:ECDHE+CHACHA20"
CERTIFICATE_SECONDS_MIN = 14 * 24 * 3600  # The alert ArmazemCertificateEnds has the same limit.
NGINX_CONNECTIONS_MAX = 8192  # For each worker.
REDIS_CONNECTIONS_PER_ADDRESS = 2000  # Half of those in redis-protocol.cfg.in.


def bracketed(address: str) -> str:
    return f"[{address}]" if ":" in address else address


@dataclass(frozen=True)
class Access:
    """For the start's own requests. They do not check the certificate, which has the names that clients use."""

    host: str = LOOPBACK
    tls: bool = False
    api_key: str = ""

    def context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context

    def wrap(self, connection: socket.socket) -> socket.socket:
        return self.context().wrap_socket(connection) if self.tls else connection

    def http(self, port: int, seconds: float) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.host, port, timeout=seconds, context=self.context())
        return http.client.HTTPConnection(self.host, port, timeout=seconds)

    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.api_key}"} if self.api_key else {}


class Front:
    def __init__(self, values: Mapping[str, str]) -> None:
        """`values` are the operator's settings."""
        self.values = values
        self.listen = values.get("listen", LOOPBACK)
        self.host = {"0.0.0.0": LOOPBACK, "::": "::1"}.get(self.listen, self.listen)
        self.tls = "tls-certificate" in values
        self.has_keys = "keys" in values or "redis-password-file" in values

    def check(self, redis_port: int) -> None:
        """Settings that do not fit together."""
        is_open, is_local = "without-keys" in self.values, ipaddress.ip_address(self.listen).is_loopback
        if not (is_local or self.has_keys or is_open):
            raise ValueError(
                f"other machines can reach {self.listen}; give --keys FILE, "
                "or --without-keys if your own proxy checks the clients."
            )
        if is_open and (is_local or self.has_keys):
            raise ValueError(
                "without-keys would have no effect; it is for another address than loopback, without keys."
            )
        if "peer-key" in self.values and not self.has_keys:
            raise ValueError("peer-key would have no effect without keys.")
        if "redis-allow-flush" in self.values and not redis_port:
            raise ValueError("redis-allow-flush would have no effect without redis-port.")
        if self.tls != ("tls-key" in self.values):
            raise ValueError("tls-certificate and tls-key need each other; give both or none.")
        if self.tls and (problem := self.problem_of_certificate()):
            raise ValueError(f"{problem}.")

    def problem_of_certificate(self) -> str | None:
        files = self.values["tls-certificate"], self.values["tls-key"]
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(*files, password="")
        except OSError:
            return f"{files[0]} and {files[1]} are not a certificate and its key, as PEM and without a passphrase"
        return None

    def files_of_proxy(self, pem: Path) -> dict[Path, str]:
        """A refused certificate does not replace the proxy's copy, with which a repair can still start it."""
        return {pem: self.pem()} if self.tls and not self.problem_of_certificate() else {}

    def risks(self, remedy: str) -> list[Risk]:
        """The proxies hold the certificate, so no API has a metric for its end."""
        if not self.tls:
            return []
        if problem := self.problem_of_certificate():
            return [Risk("degraded", "certificate", problem, f"Correct the files. {remedy}")]
        command = ["openssl", "x509", "-noout", "-enddate"]
        said = subprocess.run(command, input=self.pem(), capture_output=True, text=True, timeout=60, check=False)
        end = said.stdout.strip().removeprefix("notAfter=")
        ends_soon = ssl.cert_time_to_seconds(end) < time.time() + CERTIFICATE_SECONDS_MIN
        return [Risk("degraded", "certificate", f"it is valid only until {end}", f"Renew it. {remedy}")] * ends_soon

    def require_address(self) -> None:
        if not is_own_address(self.listen):
            raise ValueError(f"listen: this machine does not have the address {self.listen}.")

    def access(self, api_key: str = "") -> Access:
        return Access(self.host, self.tls, api_key if self.has_keys else "")

    def url(self, port: int, scheme: str = "http") -> str:
        return f"{scheme}{'s' * self.tls}://{bracketed(self.host)}:{port}"

    def redis_example(self, port: int) -> str:
        options = (
            [f"-h {self.host} "] * (self.host != LOOPBACK) + ["--tls "] * self.tls + ["--askpass "] * self.has_keys
        )
        return f"redis-cli {''.join(options)}-p {port} set hello world"

    def pem(self) -> str:
        """Certificate and key in one file, which both proxies can read."""
        parts = (Path(self.values[name]).read_bytes().decode("utf-8-sig") for name in ("tls-certificate", "tls-key"))
        return "".join(f"{part.strip()}\n" for part in parts)

    def connections_per_address(self, default: int) -> int:
        return operator_settings.connections_per_address(self.values) or default

    def nginx_values(self, pem: Path | str, files_max: int) -> dict[str, str]:
        """For nginx.conf.in."""
        connections = min(NGINX_CONNECTIONS_MAX, files_max // 2)
        lines = [
            f"ssl_certificate {pem};",
            f"ssl_certificate_key {pem};",
            "ssl_protocols TLSv1.2 TLSv1.3;",
            f"ssl_ciphers {CIPHERS};",
            "ssl_session_cache shared:sessions:4m;",
        ]
        return {
            **value_limits.of_nginx(self.values),
            "FILES_MAX": str(files_max),
            "CONNECTIONS": str(connections),
            "PER_ADDRESS": str(self.connections_per_address(connections // 2)),
            "SSL": " ssl" * self.tls,
            "TLS": "".join(f"  {line}\n" for line in lines) * self.tls,
        }

    def haproxy_values(self, pem: Path | str) -> dict[str, str]:
        """For redis-protocol.cfg.in."""
        return {
            "TLS": f" ssl crt {pem} ssl-min-ver TLSv1.2 ciphers {CIPHERS}" * self.tls,
            "PER_ADDRESS": str(self.connections_per_address(REDIS_CONNECTIONS_PER_ADDRESS)),
        }


def is_own_address(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True
