"""Runs keepalived while this machine can serve. keepalived elects the holder among the machines that run it."""

from __future__ import annotations

import contextlib
import http.client
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import output
from cluster.component import program
from cluster.front import Access
from cluster.machines import interfaces, stranded_clients
from cluster.machines.floating_address import FloatingAddress
from cluster.machines.hosts import Host
from cluster.machines.service import say
from cluster.machines.settings import DATA, MachineSettings

READY = "/health/ready"
LOOK_SECONDS = 1
ANSWER_SECONDS = 3
# A move breaks all connections, so a short disturbance must not cause one.
PATIENCE_SECONDS = 5
END_SECONDS = 5
# The pid files are not on the data's disk, which may be full.
RUN = Path("/run/armazem-address")


def status_of(access: Access, port: int, path: str) -> int | None:
    with contextlib.closing(access.http(port, ANSWER_SECONDS)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", path)
            answer = connection.getresponse()
            answer.read()
            return answer.status
    return None


def is_reached(host: Host, settings: MachineSettings) -> bool:
    """Its kernel answers, also if the machine is overloaded."""
    with contextlib.suppress(OSError), socket.create_connection((host.address, settings.link_port), ANSWER_SECONDS):
        return True
    return False


def look(settings: MachineSettings, pool: ThreadPoolExecutor) -> str:
    """Returns why another machine should hold the address. While none is ready, as in a failover, none should."""
    entrance = status_of(settings.front.access(), settings.choices.port, READY)
    if entrance is None and status_of(settings.front.access(), settings.choices.port, "/health/live") is None:
        return "NGINX or its API does not answer"
    if status_of(Access(), settings.ports.of("haproxy-stats"), "/;csv") is None:
        return "HAProxy does not answer"
    if entrance == 200:
        return ""
    peers = [host for host in settings.others if host.has_servers]
    # This machine's link may be what has failed, and a firewall may close the other way.
    ways = [(Access(), settings.ports.of("api", host.number)) for host in peers]
    ways += [(Access(host.address, settings.front.tls), settings.choices.port) for host in peers]
    answers = pool.map(lambda way: status_of(way[0], way[1], READY), ways)
    if not any(pool.map(lambda host: is_reached(host, settings), peers)):
        return "it reaches no other machine"
    return "its API is not ready" if 200 in answers else ""


class Keepalived:
    def __init__(self, part: FloatingAddress) -> None:
        self.part = part
        self.process: subprocess.Popen[bytes] | None = None

    def has_failed(self) -> bool:
        return self.process is not None and self.process.poll() is not None

    def start(self) -> None:
        if self.process is not None:
            return
        RUN.mkdir(mode=0o700, exist_ok=True)
        for stale in RUN.iterdir():
            stale.unlink()
        command = [program("keepalived", package="keepalived"), "--dont-fork", "--vrrp", "--log-console", "--no-syslog"]
        command += [f"--use-file={self.part.config}", f"--pid={RUN}/main", f"--vrrp_pid={RUN}/vrrp", "--dont-respawn"]
        self.process = subprocess.Popen(["setpriv", "--pdeathsig=TERM", *command])

    def stop(self) -> None:
        if self.process is None:
            return
        self.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(END_SECONDS)
        self.process.kill()
        self.process = None
        interfaces.release(self.part.address)


def keep(part: FloatingAddress, keepalived: Keepalived, pool: ThreadPoolExecutor) -> None:
    well_at, reported = 0.0, None
    while True:
        obstacle = look(MachineSettings.installed(DATA), pool)
        if keepalived.has_failed():
            sys.exit("keepalived has ended")  # The service starts this process again.
        if not obstacle:
            well_at = time.monotonic()
            keepalived.start()
        elif time.monotonic() > well_at + PATIENCE_SECONDS:
            keepalived.stop()
        state = "" if keepalived.process else obstacle
        if state != reported:
            say(
                f"this machine cannot take {part.address}: {state}"
                if state
                else f"this machine can take {part.address}"
            )
            with contextlib.suppress(OSError):
                part.obstacle_file.write_text(state)
                reported = state
        time.sleep(LOOK_SECONDS)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    part = FloatingAddress(MachineSettings.installed(DATA))
    keepalived = Keepalived(part)
    threading.Thread(target=stranded_clients.keep_waking, args=(part.address, part.peers), daemon=True).start()
    try:
        keep(part, keepalived, ThreadPoolExecutor(6))
    finally:
        keepalived.stop()


if __name__ == "__main__":
    output.run(main)
