"""Machines made of namespaces: each has its own addresses, processes, /var/lib and /usr/local. They share /mnt.

Two bridges in a further namespace connect them, so the computer's own network is never touched. Clients use `outside`.
The machines reach each other through `between`, which can be cut, delayed and captured.
"""

import contextlib
import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from support.wait import SCALE, until

CLONE_NEWNET = 0x40000000
APART = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net"]
PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# The shell stays as process 1, and reaps the daemons that end.
BOOT = """set -e
mount --bind "$0/lib" /var/lib; mount --bind "$0/local" /usr/local; mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p "$0/../shared"; mount --bind "$0/../shared" /mnt
mount --bind "$0/passwd" /etc/passwd; mount --bind "$0/group" /etc/group
ip link set lo up; echo booted
while :; do sleep 86400 & wait; done"""
MACHINE_NUMBERS = range(1, 20)  # the last part of their addresses
COMMAND_SECONDS = 1200 * SCALE


def why_not_here() -> str | None:
    if os.geteuid() != 0:
        return "namespaces for the machines need root"
    tried = subprocess.run([*APART, "--mount", "--pid", "--fork", "ip", "link", "add", "type", "bridge"], check=False)
    return "this system allows no namespaces, or has no bridges" if tried.returncode else None


def ip(pid: int, *commands: str) -> None:
    subprocess.run(
        ["nsenter", "-t", str(pid), "-n", "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True
    )


class Network:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.hosts: list[Host] = []
        self.holder = subprocess.Popen([*APART, "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.relay = None
        bridges = [
            f"link add {name} up address 02:00:00:00:0{at}:fe type bridge" for at, name in enumerate(Host.BRIDGES)
        ]
        self.ip("link set lo up", *bridges, "address add 10.0.0.254/24 dev outside")

    def ip(self, *commands: str) -> None:
        ip(self.holder.pid, *commands)

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """This thread, and the threads and processes that it starts, are clients of the machines."""
        setns = ctypes.CDLL(None, use_errno=True).setns
        with open("/proc/thread-self/ns/net") as before, open(f"/proc/{self.holder.pid}/ns/net") as inside:
            assert setns(inside.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
            try:
                yield
            finally:
                assert setns(before.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())

    def add(self, name: str, address: str) -> "Host":
        """An empty machine, booted."""
        host = Host(self, name, address)
        self.hosts.append(host)
        host.boot()
        return host

    def delay(self, hosts: list["Host"], milliseconds: float) -> str:
        """Delays each packet between these machines. Returns the means, which is the same for a delay of 0."""
        netem = f"tc qdisc replace dev eth1 root netem delay {milliseconds}ms limit 100000"
        if not self.relay and all(host.run(netem)[0] == 0 for host in hosts):
            return "netem"
        if not self.relay:
            command = [sys.executable, Path(__file__).with_name("relay.py"), *(host.address for host in hosts)]
            self.relay = subprocess.Popen(
                ["nsenter", "-t", str(self.holder.pid), "-n", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE
            )
            assert self.relay.stdout.readline(), "the relay needs /dev/net/tun"
            for at, host in enumerate(hosts):
                self.ip(f"link set tun{at} netns {host.pid}")
                routes = [f"route replace {one.address} dev tun{at} src {host.address}" for one in hosts if one != host]
                ip(host.pid, f"link set tun{at} up txqueuelen 10000", *routes)
        self.relay.stdin.write(f"{milliseconds}\n".encode())
        self.relay.stdin.flush()
        self.relay.stdout.readline()
        return "a relay in Python"

    def close(self) -> None:
        for host in self.hosts:
            host.kill()
        for process in filter(None, (self.relay, self.holder)):
            process.kill()
            process.communicate()


class Host:
    BRIDGES = ("outside", "between")

    def __init__(self, network: Network, name: str, address: str) -> None:
        self.network, self.name, self.address = network, name, address
        self.number = int(address.rpartition(".")[2])
        self.folder = network.folder / address
        self.home, self.data = self.folder / "home", self.folder / "lib/armazem-machine"
        self.process = None
        shutil.rmtree(self.folder, ignore_errors=True)
        for folder in "home", "lib", "local":
            (self.folder / folder).mkdir(parents=True)
        for file, line in ("passwd", "armazem:x:64900:64900::/nonexistent:/bin/false"), ("group", "armazem:x:64900:"):
            others = [one for one in Path("/etc", file).read_text().splitlines() if not one.startswith("armazem:")]
            (self.folder / file).write_text("\n".join([*others, line, ""]))

    def boot(self) -> None:
        """Call it on the main thread: the machine ends with the thread that has booted it."""
        own = ["--mount-proc", "--ipc", "--pid", "--fork", "--kill-child"]
        command = [*APART, *own, "bash", "-c", BOOT, self.folder]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said = self.process.stdout.readline()
        assert said == b"booted\n", said
        self.pid = int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
        self.plug_in()

    def plug_in(self) -> None:
        for at, bridge in enumerate(self.BRIDGES):
            inside = f"eth{at} address 02:00:00:00:0{at}:{self.number:02x} netns {self.pid}"
            self.network.ip(f"link add {bridge}{self.number} up master {bridge} type veth peer name {inside}")
        others = [f"10.0.0.{at}" for at in MACHINE_NUMBERS if at != self.number and self.number in MACHINE_NUMBERS]
        routes = [f"route add {other} dev eth1 src {self.address}" for other in others]
        ip(self.pid, f"address add {self.address}/24 dev eth0", "link set eth0 up", "link set eth1 up", *routes)

    def unplug(self) -> None:
        self.network.ip(*(f"link delete {bridge}{self.number}" for bridge in self.BRIDGES))

    def kill(self) -> None:
        """As by a power cut: no connection is closed, because the cables go first."""
        if self.process:
            self.unplug()
            os.kill(self.pid, 9)
            self.process.communicate(timeout=120 * SCALE)
            self.process = None

    def cut_off(self) -> None:
        """Clients still reach it."""
        self.network.ip(f"link set between{self.number} nomaster")

    def reconnect(self) -> None:
        self.network.ip(f"link set between{self.number} master between")

    def command(self, script: str) -> tuple[list[str], dict[str, str]]:
        """(command, environment) that run the script in the machine's home."""
        variables = {"PATH": f"{self.network.folder}/stand-ins:{PATH}", "HOME": str(self.home), "LANG": "C.UTF-8"}
        variables |= {
            name: os.environ[name] for name in ["ARMAZEM_SLOW"] if name in os.environ and "-cluster" in script
        }
        return ["nsenter", "-t", str(self.pid), "-m", "-p", "-n", "-i", "bash", "-ec", f"cd\n{script}"], variables

    def run(self, script: str) -> tuple[int, str]:
        """(exit code, output)."""
        command, variables = self.command(script)
        done = subprocess.run(
            command,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )
        return done.returncode, done.stdout

    def succeeds(self, script: str) -> str:
        code, text = self.run(script)
        assert code == 0 and "Traceback" not in text, f"on {self.name}: {script}\n{text}"
        return text

    def fails(self, script: str) -> str:
        code, text = self.run(script)
        assert code != 0 and "Traceback" not in text, f"on {self.name}: {script}\n{text}"
        return text


@contextlib.contextmanager
def capture(network: Network, file: Path) -> Iterator[None]:
    """Of all packets between the machines."""
    command = [
        "nsenter",
        "-t",
        str(network.holder.pid),
        "-n",
        "tcpdump",
        "-Z",
        "root",
        "-i",
        "between",
        "-U",
        "-w",
        "-",
    ]
    with file.open("wb") as out, subprocess.Popen(command, stdout=out, stderr=subprocess.PIPE) as tcpdump:
        try:
            until(lambda: b"listening" in tcpdump.stderr.readline(), 60, "tcpdump to listen")
            yield
        finally:
            tcpdump.terminate()
