"""Runs epmd, and tells it the ports of the brokers on the other machines. The link offers these ports here.

    port_mapper.py EPMD PORT NAME:PORT…

epmd keeps a name as long as the connection that has announced it.
"""

import socket
import struct
import subprocess
import sys
import time

ALIVE2_REQ, NORMAL_NODE, TCP, VERSION = 120, 77, 0, 6
START_SECONDS = 60


def announce(epmd_port: int, name: str, port: int) -> socket.socket:
    end = time.monotonic() + START_SECONDS
    while True:
        try:
            connection = socket.create_connection(("127.0.0.1", epmd_port), START_SECONDS)
            break
        except ConnectionRefusedError:
            if time.monotonic() > end:
                raise
            time.sleep(0.02)
    request = struct.pack(">BHBBHHH", ALIVE2_REQ, port, NORMAL_NODE, TCP, VERSION, VERSION, len(name))
    request += name.encode() + b"\0\0"
    connection.sendall(struct.pack(">H", len(request)) + request)
    if connection.recv(6, socket.MSG_WAITALL)[1:2] != b"\0":
        sys.exit(f"epmd refuses the name {name}")
    return connection


def main(program: str, port: str, *nodes: str) -> int:
    epmd = subprocess.Popen([program, "-port", port])
    try:
        connections = [announce(int(port), node.split(":")[0], int(node.split(":")[1])) for node in nodes]
        code = epmd.wait()
        del connections
        return code
    finally:
        epmd.kill()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
