"""A Redis port, as the programs in programs/ get it."""

import os
import subprocess
import uuid
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote

from support.wait import SCALE


@dataclass(frozen=True)
class Endpoint:
    host: str
    port: int
    password: str | None = None
    prefix: str = field(default_factory=lambda: f"t-{uuid.uuid4().hex}:")  # of this test's keys
    worker_port: int | None = None  # of another API process, for workers and subscribers
    database: int = 0  # Only the URLs name it.

    @property
    def url(self) -> str:
        return self._url_of(self.port)

    def _url_of(self, port: int) -> str:
        credentials = f":{quote(self.password, safe='')}@" if self.password else ""
        return f"redis://{credentials}{self.host}:{port}" + (f"/{self.database}" if self.database else "")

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
        }

    def run(self, *command: str | Path, stdin: bytes = b"") -> str:
        done = subprocess.run(
            command, env=self.environment, input=stdin, capture_output=True, check=False, timeout=300 * SCALE
        )
        assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
        return done.stdout.decode()

    def assert_passes(self, command: list[str | Path], check: str) -> None:
        assert f"passed {check}" in self.run(*command, check).splitlines()
