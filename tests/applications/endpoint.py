"""A Redis port, as the programs in programs/ get it."""

import os
import ssl
import subprocess
import uuid
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote

from support.resp import RespConnection
from support.wait import SCALE


@dataclass(frozen=True)
class Endpoint:
    host: str
    port: int
    password: str | None = None
    prefix: str = field(default_factory=lambda: f"t-{uuid.uuid4().hex}:")  # of this test's keys
    worker_port: int | None = None  # of another API process, for workers and subscribers
    database: int = 0  # Only the URLs name it.
    authority: Path | None = None  # With it, clients use TLS.

    @property
    def url(self) -> str:
        return self._url_of(self.port)

    def _url_of(self, port: int) -> str:
        credentials = f":{quote(self.password, safe='')}@" if self.password else ""
        scheme = "rediss" if self.authority else "redis"
        return f"{scheme}://{credentials}{self.host}:{port}" + (f"/{self.database}" if self.database else "")

    @property
    def environment(self) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("REDIS", "PYTEST"))}
        return {
            **inherited,
            "REDIS_HOST": self.host,
            "REDIS_PORT": str(self.port),
            "REDIS_URL": self.url,
            "REDIS_WORKER_PORT": str(self.worker_port or self.port),
            "REDIS_WORKER_URL": self._url_of(self.worker_port or self.port),
            "KEY_PREFIX": self.prefix,
            **({"REDIS_PASSWORD": self.password, "REDISCLI_AUTH": self.password} if self.password else {}),
            **{name: str(self.authority) for name in ("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS") if self.authority},
        }

    def connect(self) -> RespConnection:
        def wrap(plain):
            return ssl.create_default_context(cafile=self.authority).wrap_socket(plain, server_hostname=self.host)

        redis = RespConnection((self.host, self.port), wrap if self.authority else None)
        assert not self.password or redis("AUTH", self.password) == "OK"
        return redis

    def run(self, *command: str | Path, stdin: bytes = b"") -> str:
        done = subprocess.run(
            command, env=self.environment, input=stdin, capture_output=True, check=False, timeout=300 * SCALE
        )
        assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
        return done.stdout.decode()

    def assert_passes(self, command: list[str | Path], check: str) -> None:
        assert f"passed {check}" in self.run(*command, check).splitlines()
