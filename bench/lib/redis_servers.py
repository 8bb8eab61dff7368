"""Servers of the Redis protocol: Armazém, and Valkey and Kvrocks as its peers."""

import json
import os
import re
import shutil
import socket
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from lib.armazem import Armazem
from lib.processes import Failed, Process, Processes, free_port

PACKAGES = ("valkey-server=9.1", "kvrocks=2.14")
PEER_MEMORY_BYTES_MAX = 6 << 30
KVROCKS_WORKERS = 8
INSTALL_SECONDS_MAX = 1200


@dataclass
class RedisServer:
    name: str
    port: int
    process: Process | None  # None: it runs elsewhere

    @property
    def groups(self) -> list[int]:
        return [self.process.pid] if self.process else []

    def resident_bytes(self) -> int:
        if self.process is None:
            raise Failed(f"the memory of {self.name} is not known")
        pages = int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE")


def find_program(name: str) -> str:
    """Looks in PATH. What is not there comes from conda-forge, into the user's cache."""
    if found := shutil.which(name):
        return found
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    package = next(package for package in PACKAGES if package.startswith(name))
    folder = cache / "armazem-bench" / package.replace("=", "-")
    if not (folder / "bin" / name).exists():
        if not shutil.which("micromamba"):
            raise Failed(f"{name} is not in PATH, and micromamba, which would install it, is missing")
        command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder)]
        command += ["--override-channels", "--channel", "conda-forge", package]
        subprocess.run(command, check=True, stdin=subprocess.DEVNULL, timeout=INSTALL_SECONDS_MAX)
    return str(folder / "bin" / name)


def version_of(program: str) -> str:
    said = subprocess.run([program, "--version"], capture_output=True, text=True, check=True, timeout=30).stdout
    number = re.search(r"\d+\.\d+\.\d+", said)
    return number[0] if number else "(unknown version)"


def answers_ping(port: int) -> bool:
    try:
        with socket.create_connection(("127.0.0.1", port), 1) as connection:
            connection.sendall(b"PING\r\n")
            return connection.recv(64) == b"+PONG\r\n"
    except OSError:
        return False


def port_of(server: Armazem) -> RedisServer:
    line = next(line for line in server.process.log().splitlines() if '"Redis protocol"' in line)
    return RedisServer("Armazém", json.loads(line)["port"], server.process)


def start_armazem(processes: Processes, program: Path, directory: Path, *options: str) -> RedisServer:
    return port_of(Armazem(processes, program, directory, ("--redis-port", "0", *options)))


def start_peer(
    processes: Processes, name: str, command: list[str], port: int, memory_bytes: int = PEER_MEMORY_BYTES_MAX
) -> RedisServer:
    process = processes.start(name.lower(), ["prlimit", f"--data={memory_bytes}", *command])
    process.wait_ready(lambda: answers_ping(port))
    return RedisServer(name, port, process)


def start_valkey(processes: Processes, directory: Path, memory_bytes: int = PEER_MEMORY_BYTES_MAX) -> RedisServer:
    directory.mkdir()
    port = free_port()
    command = [find_program("valkey-server"), "--bind", "127.0.0.1", "--port", str(port), "--dir", str(directory)]
    command += ["--save", "", "--appendonly", "yes", "--appendfsync", "always"]
    return start_peer(processes, "Valkey", [*command, "--maxmemory", str(memory_bytes // 2)], port, memory_bytes)


def start_default_valkey(processes: Processes, directory: Path) -> RedisServer:
    """It answers without waiting for the disk."""
    directory.mkdir()
    port = free_port()
    command = [find_program("valkey-server"), "--bind", "127.0.0.1", "--port", str(port), "--dir", str(directory)]
    return start_peer(processes, "Default Valkey", command, port)


def start_kvrocks(processes: Processes, directory: Path) -> RedisServer:
    directory.mkdir()
    port = free_port()
    command = [find_program("kvrocks"), "--bind", "127.0.0.1", "--port", str(port), "--dir", str(directory)]
    command += ["--workers", str(KVROCKS_WORKERS), "--rocksdb.write_options.sync", "yes"]
    return start_peer(processes, "Kvrocks", [*command, "--rocksdb.block_cache_size", "256"], port)


PEERS: dict[str, Callable[[Processes, Path], RedisServer]] = {"valkey": start_valkey, "kvrocks": start_kvrocks}


def settings_of_peers(names: list[str]) -> str:
    """Returns a sentence and a blank for each."""
    peers = {
        "valkey": ("Valkey {} has `appendfsync always`. ", "valkey-server"),
        "kvrocks": (f"Kvrocks {{}} syncs each write, with {KVROCKS_WORKERS} workers. ", "kvrocks"),
    }
    return "".join(text.format(version_of(find_program(program))) for text, program in map(peers.__getitem__, names))
