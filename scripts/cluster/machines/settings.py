"""One machine's directory. It is that of the cluster on one machine, with these in place of cluster.json:

bundle.json      the bundle that was started last
bundle/          its certificates and API keys
held             the components that the operator has stopped
renewal          exists until running components have the last bundle, or the installed program
"""

from __future__ import annotations

import json
from pathlib import Path

from cluster.front import is_own_address
from cluster.guard.archive.repository import SETTINGS_FILE, Place
from cluster.machines.bundles import AUTHORITY, FRONT, KEYS, OWN_KEY, Bundle
from cluster.machines.hosts import FLOATING_ADDRESS, PORTS, SERVERS, Host
from cluster.password_change import PasswordChange
from cluster.settings import BUNDLE, Choices, Settings, write_private
from first_start.state import FirstStart

DATA = Path("/var/lib/armazem-machine")


class MachineSettings(Settings):
    def __init__(self, data: Path, bundle: Bundle) -> None:
        self.bundle = bundle
        self.host = bundle.host
        self.others = [host for host in bundle.hosts if host != self.host]
        self.link_port = bundle.ports["link-port"]
        self.floating_address = bundle.values.get(FLOATING_ADDRESS, "") if self.host.has_servers else ""
        self.files = data / "bundle"
        own = {"listen": self.host.address, "keys": str(self.files / KEYS), "peer-key": bundle.secrets[OWN_KEY]}
        if FRONT in bundle.files:
            own |= dict.fromkeys(("tls-certificate", "tls-key"), str(self.files / FRONT))
        choices = Choices(PORTS.base, bundle.ports["port"], apis=SERVERS, workers=SERVERS, sql="patroni")
        choices.hosts, choices.queue_when = bundle.host_names, bundle.queue_when
        choices.redis_port, choices.values = bundle.ports["redis-port"], own | bundle.values
        super().__init__(data, choices)

    @classmethod
    def installed(cls, data: Path) -> MachineSettings:
        if not (data / BUNDLE).exists():
            raise ValueError("this machine has no bundle yet; run: armazem-cluster start NAME.bundle")
        return cls(data, Bundle.read(data / BUNDLE))

    def server(self, number: int) -> Host:
        return next(host for host in self.bundle.hosts if host.number == number)

    def stored_secret(self, name: str) -> str:
        return self.bundle.secrets[name]

    def archive(self) -> Place:
        return Place(**json.loads(self.bundle.files.get(SETTINGS_FILE, "{}")))

    def earlier_values(self) -> dict[str, str]:
        """Returns the settings of the bundle that is installed."""
        return Bundle.read(self.data / BUNDLE).values if (self.data / BUNDLE).exists() else {}

    def save(self) -> None:
        """A start changes no choice. `install` does."""

    def stop_command(self) -> str:
        return "armazem-cluster stop"

    def is_complete(self) -> bool:
        """This machine has once been a working part of the cluster."""
        return not FirstStart(self.data).needs_check()

    def require_own_machine(self) -> None:
        host = self.host
        if not is_own_address(host.address):
            here = [other for other in self.others if is_own_address(other.address)]
            advice = (
                f"it is {here[0].name}, so start {here[0].name}.bundle" if here else "it does not have that address"
            )
            raise ValueError(f"this bundle is for {host.name} ({host.address}), not for this machine: {advice}.")
        if not (self.data / BUNDLE).exists():
            return
        before = Bundle.read(self.data / BUNDLE)
        advice = f"To give up that data, run 'armazem-cluster stop' and move {self.data} away."
        if before.files[AUTHORITY] != self.bundle.files[AUTHORITY]:
            raise ValueError(
                f"{self.data} belongs to another cluster. Make the bundles again in their first folder. {advice}"
            )
        if before.host.number != host.number:
            raise ValueError(f"{self.data} has the data of {before.name}, and {host.name} has another place. {advice}")
        if self.bundle.made_at < before.made_at:
            raise ValueError(
                f"this bundle is of {self.bundle.made_at}, and the machine has one of {before.made_at}. "
                "An older one could bring revoked keys back; make the bundles again."
            )

    def brings_new_passwords(self) -> bool:
        return (self.data / BUNDLE).exists() and Bundle.read(self.data / BUNDLE).passwords() != self.bundle.passwords()

    def install(self) -> None:
        self.make_directories()
        if not (self.data / BUNDLE).exists():
            FirstStart(self.data).begin()
        if self.brings_new_passwords():
            in_use = MachineSettings.installed(self.data)
            old = {name: in_use.secret(name) for name in self.bundle.passwords()}
            self.record(PasswordChange(old, self.bundle.passwords()))
        secrets = {name: self.secret(name) for name in self.bundle.secrets}
        for folder, files in ("bundle", self.bundle.files), ("secrets", secrets):
            for name, text in files.items():
                write_private(self.directory(folder) / Path(name).name, text)
        write_private(self.data / BUNDLE, self.bundle.text())

    def renewal(self) -> str | None:
        """What is still to be renewed: 'settings', or also the 'program'."""
        file = self.data / "renewal"
        return file.read_text() if file.exists() else None

    def ask_for_renewal(self, what: str) -> None:
        if self.renewal() != "program":
            write_private(self.data / "renewal", what)

    def note_renewal(self) -> None:
        (self.data / "renewal").unlink(missing_ok=True)

    def held(self) -> set[str]:
        file = self.data / "held"
        return set(file.read_text().split()) if file.exists() else set()

    def hold(self, names: set[str]) -> None:
        write_private(self.data / "held", " ".join(sorted(names)))
