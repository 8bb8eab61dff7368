"""The three kinds of cluster, as an operator sees them: the manual's commands, and a way to type them."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import Cluster, ports
from cluster.processes import Identity
from faults.slips.writes import Entrance
from machines.operator_at_work import block, operator_at_work
from support.guide import Shell
from support.scratch import scratch_directory
from support.server import ROOT
from support.wait import SCALE

COMMAND_SECONDS = 1200 * SCALE
Interruption = tuple[int, float] | None


def commands_in(pages: list[str], begin: str) -> list[str]:
    text = "\n".join((ROOT / f"docs/cluster/{page}.md").read_text() for page in pages)
    lines = re.findall(rf"(?m)^(?:sudo )?((?:{begin}).*?) *(?:#.*)?$", text)
    return list(dict.fromkeys(re.sub(r"\w+\.dump", "$FILE", line).replace('"', "") for line in lines))


def run(command: list[str], interruption: Interruption = None, **where: Any) -> tuple[int, str]:
    """Ctrl-C comes after a number of lines and then of seconds. As on a terminal, it reaches the children, too."""
    streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    bounded = ["timeout", "--foreground", str(COMMAND_SECONDS), *command] if not interruption else command
    with subprocess.Popen(bounded, text=True, start_new_session=True, **streams, **where) as process:
        assert process.stdout
        try:
            said = ""
            if interruption:
                said = "".join(process.stdout.readline() for _ in range(interruption[0]))
                time.sleep(interruption[1])
                os.killpg(process.pid, signal.SIGINT)
            said += process.stdout.read()
            return process.wait(), said
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


class Native:
    start, stop = "./start.sh --cluster", "./stop.sh"

    def __init__(self, folder: Path) -> None:
        self.folder, self.data, self.shell = folder, folder / "data", Shell(folder)
        self.archive = str(folder / "archive")
        os.mkdir(self.archive)
        base = ports.pick_base(2, 2)
        self.entrance = Entrance(("127.0.0.1", base), ("127.0.0.1", ports.Ports(base).of("haproxy-resp")))
        self.options = f"--port-base {base} --port {base} --redis-port {self.entrance.redis[1]} --apis 2 --workers 2"

    @classmethod
    @contextlib.contextmanager
    def running(cls, logs: Path) -> Iterator["Native"]:
        with scratch_directory() as folder:
            site = cls(folder)
            try:
                site.succeeds(f"{site.start} {site.options} --archive {site.archive}")
                yield site
            finally:
                site.close(logs)

    def close(self, logs: Path) -> None:
        self.type(self.stop)
        shutil.copytree(self.data / "logs", logs, dirs_exist_ok=True)

    def commands(self) -> list[str]:
        return commands_in(["cluster", "cluster-operations", "cluster-archive"], r"\./start\.sh --cluster|\./stop\.sh")

    def type(self, line: str, interruption: Interruption = None, data: Path | None = None) -> tuple[int, str]:
        command = [*shlex.split(line), "--data", str(data or self.data)]
        return run(command, interruption, cwd=self.folder, env=self.shell.environment("./"))

    def succeeds(self, line: str) -> None:
        code, said = self.type(line)
        assert code == 0, f"{line} has failed:\n{said[-3000:]}"

    def repair(self) -> None:
        self.succeeds(self.start)

    def stop_workers(self) -> None:
        self.succeeds(f"{self.stop} worker")

    def before_restore(self) -> None:
        """One machine needs no preparation."""

    def processes(self) -> object:
        identities = {file.name: Identity.read(file) for file in self.data.glob("pids/*.pid")}
        return {name: identity.pid for name, identity in identities.items() if identity and identity.runs()}

    @property
    def cluster(self) -> Cluster:
        return Cluster.load(self.data)


class Containers(Native):
    """The variable ARMAZEM_OPERATOR_OPTIONS has more options for each start, such as --images and --image."""

    start, stop = "./start.sh --docker", "./stop.sh --docker"

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.data = folder / folder.name.replace("_", "")  # It names Compose's project.
        (folder / "deploy").symlink_to(ROOT / "deploy")
        port = self.entrance.http[1]
        self.options = f"--store patroni --port {port} --redis-port {self.entrance.redis[1]} --apis 1 --workers 1"
        self.options += f" --rabbitmq-console {port + 1} --cockroach-console {port + 2}"

    def close(self, logs: Path) -> None:
        for name in self.containers("{{.Names}}"):
            with (logs / f"{name}.log").open("w") as log:
                subprocess.run(["docker", "logs", name], stdout=log, stderr=log, check=False, timeout=60)
        self.type(f"{self.stop} --wipe")

    def commands(self) -> list[str]:
        of_archive = commands_in(["cluster-archive"], r"\./start\.sh --cluster")
        own = commands_in(["containers", "cluster-operations"], r"\./st(?:art|op)\.sh --docker")
        return list(dict.fromkeys([*own, *(line.replace("--cluster", "--docker") for line in of_archive)]))

    def type(self, line: str, interruption: Interruption = None, data: Path | None = None) -> tuple[int, str]:
        if line.startswith(self.start) and not re.search("--status|--backup", line):
            line += " " + os.environ.get("ARMAZEM_OPERATOR_OPTIONS", "")
        return run([*shlex.split(line), "--data", str(data or self.data)], interruption, cwd=ROOT)

    def containers(self, form: str, service: str = "") -> list[str]:
        listing = ["docker", "ps", "--format", form, "--filter", f"name={self.data.name}.{service}"]
        return sorted(subprocess.run(listing, capture_output=True, text=True, check=True, timeout=60).stdout.split())

    def stop_workers(self) -> None:
        subprocess.run(["docker", "stop", *self.containers("{{.ID}}", "worker")], capture_output=True, check=True)

    def processes(self) -> object:
        return self.containers("{{.ID}}")


class Machines(Native):
    """The commands are typed on the first machine. The writers use the second."""

    start, stop = "armazem-cluster start", "armazem-cluster stop"

    def __init__(self, operator: Any) -> None:
        self.hosts, self.archive = operator.hosts, ""
        self.folder, self.data = self.hosts[0].home, self.hosts[0].data
        address = self.hosts[1].address
        self.entrance = Entrance((address, 8000), (address, 6379), operator.api_key())

    @classmethod
    @contextlib.contextmanager
    def running(cls, logs: Path) -> Iterator["Machines"]:
        with operator_at_work() as operator:
            try:
                settings = block("toml", "[settings]") + block("toml", "archive =")
                operator.add_to_file(f'{settings}tls-certificate = "none"')
                operator.prepare()
                operator.hosts[0].succeeds("mkdir -p /mnt/backup/shop")
                operator.start_together()
                with operator.network.entered():
                    yield cls(operator)
            finally:
                operator.keep_logs(logs)

    def commands(self) -> list[str]:
        lines = commands_in(["machines"], "armazem-cluster (?!bundle|.*bundle)")
        return [*lines, "armazem-cluster restore --at now"]

    def type(self, line: str, interruption: Interruption = None, data: Path | None = None) -> tuple[int, str]:
        command, variables = self.hosts[0].command(f"exec {line}")
        return run(command, interruption, env=variables)

    def everywhere(self, line: str) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: host.succeeds(line), self.hosts))

    def repair(self) -> None:
        self.everywhere(self.start)

    def stop_workers(self) -> None:
        self.everywhere(f"{self.stop} worker")

    def before_restore(self) -> None:
        self.everywhere(f"{self.stop} api worker")


SITES = {"native": Native, "docker": Containers, "machines": Machines}
