"""The cluster's own certificate authority. Its key stays in the operator's folder; no bundle has it."""

from __future__ import annotations

import secrets
import subprocess
from pathlib import Path

from cluster.component import base_environment, program
from cluster.machines.hosts import Host
from cluster.settings import write_private

AUTHORITY_DAYS = 30 * 365
LINK_DAYS = 10 * 365
FRONT_DAYS = 825  # Apple's systems accept no more.
RENEWED_BELOW_SECONDS = 2 * 365 * 24 * 3600
NEW_KEY = ("req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


def openssl(*arguments: object) -> subprocess.CompletedProcess[str]:
    command = [program("openssl", package="openssl"), *map(str, arguments)]
    return subprocess.run(command, env=base_environment(), capture_output=True, text=True, timeout=60, check=False)


def make(subject: str, days: int, extensions: list[str], *signer: object) -> str:
    """A new key, followed by its certificate."""
    added = [word for extension in (*extensions, "subjectKeyIdentifier=hash") for word in ("-addext", extension)]
    done = openssl(*NEW_KEY, "-keyout", "-", "-subj", f"/CN={subject}", "-days", days, *added, *signer)
    if done.returncode:
        raise RuntimeError(f"openssl could not make a certificate: {done.stderr.strip()}")
    return done.stdout


class Authority:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.file = folder / "authority.pem"
        if not self.file.exists():
            extensions = ["basicConstraints=critical,CA:TRUE,pathlen:0", "keyUsage=critical,keyCertSign"]
            write_private(self.file, make(f"Armazem cluster {secrets.token_hex(4)}", AUTHORITY_DAYS, extensions))

    def certificate(self) -> str:
        text = self.file.read_text()
        return text[text.index("-----BEGIN CERTIFICATE") :]

    def for_link(self, host: Host) -> str:
        return self._issue(f"{host.name}-link", LINK_DAYS, "serverAuth,clientAuth", [f"DNS:*.{host.domain}"])

    def for_clients(self, host: Host, names: list[str], floating_address: str = "") -> str:
        """It does not open the link."""
        addresses = [f"IP:{address}" for address in (host.address, "127.0.0.1", "::1", floating_address) if address]
        known_as = [*addresses, *(f"DNS:{name}" for name in ("localhost", *names))]
        return self._issue(f"{host.name}-front", FRONT_DAYS, "serverAuth", known_as)

    def _issue(self, subject: str, days: int, usage: str, names: list[str]) -> str:
        """Keeps one that still fits, because a new one makes its machine reload."""
        file, heading = self.folder / f"{subject}.pem", f"# {','.join(names)}\n"
        fits = file.exists() and file.read_text().startswith(heading)
        if not fits or openssl("x509", "-in", file, "-noout", "-checkend", RENEWED_BELOW_SECONDS).returncode:
            extensions = [
                "basicConstraints=critical,CA:FALSE",
                "keyUsage=critical,digitalSignature",
                "authorityKeyIdentifier=keyid",
                f"extendedKeyUsage={usage}",
                f"subjectAltName={','.join(names)}",
            ]
            write_private(file, heading + make(subject, days, extensions, "-CA", self.file, "-CAkey", self.file))
        return file.read_text()
