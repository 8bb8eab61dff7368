"""An operator who follows docs/cluster/machines.md: its blocks of commands run as they are written.

Four programs are stand-ins, because the machines share one Debian. `apt install` unpacks what `cmake --install` puts
into the package; `scp` copies to a machine's home; `sudo` runs its command; `systemctl` does nothing.
"""

import contextlib
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from machines.network import Host, Network
from support.scratch import scratch_directory
from support.server import ROOT, binary, child_environment
from support.wait import SCALE, until

GUIDE = (ROOT / "docs/cluster/machines.md").read_text()
STAND_INS = {
    "sudo": 'exec "$@"',
    "systemctl": "",
    "apt": '[ "$1" = upgrade ] || tar -xf "$2" -C /usr/local',
    "scp": 'cp -p "$1" "$(dirname "$0")/../${2%:}/home/"',
}
HEAL_SECONDS = 400


def blocks(kind: str) -> list[str]:
    return list(dict.fromkeys(re.findall(rf"^```{kind}\n(.*?)^```$", GUIDE, re.MULTILINE | re.DOTALL)))


def block(kind: str, words: str) -> str:
    """The shortest one with these words."""
    return min((one for one in blocks(kind) if words in one), key=len)


class Operator:
    def __init__(self, network: Network) -> None:
        self.network = network
        self.typed: set[str] = set()
        (network.folder / "stand-ins").mkdir()
        for name, script in STAND_INS.items():
            (network.folder / "stand-ins" / name).write_text(f"#!/bin/sh\n{script}\n")
            (network.folder / "stand-ins" / name).chmod(0o755)
        self.package = self.make_package(Path(binary()))
        self.desk = self.new_machine("desk", "10.0.0.100")
        self.file, self.bundles = self.desk.home / "cluster.toml", self.desk.home / "bundles"
        self.file.write_text(block("toml", "[machines]"))
        self.hosts: list[Host] = []

    def make_package(self, program: Path) -> Path:
        """Today's files, with this program."""
        tree = self.network.folder / "package"
        if not tree.exists():
            install = ["cmake", "--install", Path(binary()).parents[1], "--prefix", tree]
            subprocess.run(install, env=child_environment(), stdout=subprocess.DEVNULL, check=True, timeout=300 * SCALE)
        shutil.copy2(program, tree / "bin/armazem")
        archive = self.network.folder / f"package-{len(list(self.network.folder.glob('package-*')))}.tar"
        subprocess.run(["tar", "-cf", archive, "-C", tree, "."], check=True, timeout=300 * SCALE)
        return archive

    def type_in(self, host: Host, words: str, about: Host | None = None) -> str:
        """The guide's block with these words. `about` is the machine that stands for alfa."""
        script = block("sh", words)
        self.typed.add(script)
        if about:
            script = script.replace("alfa", about.name).replace("10.0.0.1", about.address)
        return host.succeeds(script)

    def download(self, host: Host, package: Path | None = None) -> None:
        shutil.copy(package or self.package, host.home / "armazem_0.7.0_amd64.deb")

    def install(self, host: Host, package: Path | None = None) -> None:
        self.download(host, package)
        self.type_in(host, "systemctl disable")

    def new_machine(self, name: str, address: str, package: Path | None = None) -> Host:
        host = self.network.add(name, address)
        self.install(host, package)
        return host

    def add_to_file(self, text: str) -> None:
        self.file.write_text(f"{self.file.read_text()}\n{text}")

    def make_bundles(self) -> None:
        self.type_in(self.desk, "armazem-cluster bundle")

    def start(self, host: Host) -> str:
        self.type_in(self.desk, "scp", about=host)
        return self.type_in(host, "start alfa.bundle", about=host)

    def hand_out(self, hosts: list[Host]) -> list[str]:
        self.make_bundles()
        return [self.start(host) for host in hosts]

    def prepare(self, package: Path | None = None) -> None:
        self.hosts = [
            self.new_machine(*pair, package) for pair in re.findall(r'(\w+) = "(.*)"', block("toml", "[machines]"))
        ]
        self.make_bundles()

    def start_together(self) -> list[str]:
        with ThreadPoolExecutor(len(self.hosts)) as pool:
            return list(pool.map(self.start, self.hosts))

    def status(self, host: Host | None = None) -> str:
        return (host or self.hosts[0]).run(block("sh", "status"))[1]

    def wait_until_healthy(self) -> str:
        """Nobody repairs anything meanwhile."""
        seen = ""

        def is_healthy() -> bool:
            nonlocal seen
            seen = self.status()
            return f"{len(self.hosts)} of {len(self.hosts)} machines are healthy" in seen

        with contextlib.suppress(AssertionError):
            until(is_healthy, HEAL_SECONDS, "healthy machines", every=2)
            return seen
        raise AssertionError(f"not healthy within {HEAL_SECONDS * SCALE} s:\n{seen}")

    def secret(self, name: str) -> str:
        return (self.bundles / "secrets" / name).read_text()

    def api_key(self) -> str:
        return (self.bundles / "api-key").read_text().strip()

    def queues(self) -> dict[str, dict]:
        login = f"operator:{self.secret('rabbitmq-operator')}"
        listed = self.hosts[0].succeeds(f"curl -sSf -m 60 -u {login} http://127.0.0.1:26871/api/queues/armazem")
        return {queue["name"]: queue for queue in json.loads(listed) if queue["name"].startswith("store-events")}

    def keep_logs(self, folder: Path) -> None:
        for host in self.network.hosts:
            if (host.data / "logs").exists():
                shutil.copytree(host.data / "logs", folder / host.name, dirs_exist_ok=True)


@contextlib.contextmanager
def operator_at_work() -> Iterator[Operator]:
    with scratch_directory() as folder, contextlib.closing(Network(folder)) as network:
        yield Operator(network)
