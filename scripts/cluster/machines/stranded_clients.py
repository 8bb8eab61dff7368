"""Ends the connections that clients still have to the floating address's earlier holder.

A client that waits for an answer sends nothing, so it would wait for ever. It gets an acknowledgement with a wrong
number, which its system corrects (RFC 9293, 3.5.2). That answer reaches the new holder, which resets the connection. A
connection that still works is not disturbed. CTDB calls this a "tickle ACK".
"""

from __future__ import annotations

import contextlib
import ipaddress
import itertools
import socket
import struct
import subprocess
import time

from cluster.component import program
from cluster.machines import interfaces
from cluster.machines.hosts import Host
from cluster.machines.peers import ask

# It has our port, and the client's address and port.
Connection = tuple[int, str, int]
ROUND_SECONDS = 1
ASK_SECONDS = 2
# A client may need some seconds to learn where the address is now.
ROUNDS_AFTER_A_MOVE = 15
IPV6_TRANSPARENT = 75
HEADER_WORDS, WINDOW = 5, 1024
# NAT and firewalls drop most plain ones with wrong numbers. Linux passes one with SYN for a known connection.
ACK, SYN_ACK = 0x10, 0x12


def connections_to(address: str) -> list[Connection]:
    states = "state", "connected", "exclude", "time-wait"
    command = [program("ss", package="iproute2"), "-Htn", *states, "src", f"[{address}]"]
    found = []
    for line in subprocess.check_output(command, text=True, timeout=10).splitlines():
        (_, port), (client, client_port) = (word.rsplit(":", 1) for word in line.split()[3:5])
        found.append((int(port), client.strip("[]").removeprefix("::ffff:"), int(client_port)))
    return found


def acknowledgement(address: str, connection: Connection, flags: int) -> bytes:
    port, client, client_port = connection

    def header(checksum: int) -> bytes:
        return struct.pack("!HHIIBBHHH", port, client_port, 0, 0, HEADER_WORDS << 4, flags, WINDOW, checksum, 0)

    ends = b"".join(ipaddress.ip_address(each).packed for each in (address, client))
    covered = ends + struct.pack("!HH", socket.IPPROTO_TCP, 4 * HEADER_WORDS) + header(0)
    return header(-int.from_bytes(covered, "big") % 0xFFFF)


def wake(address: str, connections: list[Connection]) -> None:
    if not connections:
        return
    with socket.socket(
        socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP
    ) as raw:
        raw.settimeout(ASK_SECONDS)
        if ":" in address:
            raw.setsockopt(socket.IPPROTO_IPV6, IPV6_TRANSPARENT, 1)
        else:
            raw.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)  # The earlier holder no longer has the address.
        raw.bind((address, 0))
        for flags, connection in itertools.product((SYN_ACK, ACK), connections):
            with contextlib.suppress(OSError, ValueError):
                raw.sendto(acknowledgement(address, connection, flags), (connection[1], 0))


def keep_waking(address: str, peers: list[Host]) -> None:
    """A machine that was cut off wakes its own clients. For one that is lost, the next holder has their list."""
    of_peers: dict[Host, list[Connection]] = {}
    rounds_as_holder = 0
    while True:
        time.sleep(ROUND_SECONDS)
        with contextlib.suppress(OSError, subprocess.SubprocessError):
            rounds_as_holder = rounds_as_holder + 1 if interfaces.with_address(address) else 0
            if rounds_as_holder > ROUNDS_AFTER_A_MOVE:
                of_peers.clear()
            elif rounds_as_holder:
                wake(address, sum(of_peers.values(), []))
            else:
                wake(address, connections_to(address))
                for peer in peers:
                    if isinstance(answer := ask(peer, "/connections", ASK_SECONDS), dict):
                        of_peers[peer] = answer["connections"]
