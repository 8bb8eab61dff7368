"""A client that only waits learns that its connection is gone, also behind a firewall that tracks connections."""

import contextlib
import socket
import subprocess

import pytest

from cluster.machines.stranded_clients import connections_to, wake
from machines.network import Network

TCP_REPAIR = 19  # A socket in this mode closes without a word, as a lost machine does.
FIREWALL = "table inet own { chain in { type filter hook input priority 0; ct state invalid drop; }; }"


@pytest.mark.parametrize(("address", "client"), [("10.0.0.50", "127.0.0.1"), ("fd00::50", "::1")])
def test_lost_connections_are_reset_and_living_ones_stay(namespaces, tmp_path, address, client):
    with contextlib.closing(Network(tmp_path)) as network, network.entered(), contextlib.ExitStack() as stack:
        network.ip(f"address add {address} dev lo")
        subprocess.run(["nft", FIREWALL], check=True, timeout=60)
        listener = stack.enter_context(socket.create_server(("::", 0), family=socket.AF_INET6, dualstack_ipv6=True))

        def connect():
            ends = socket.create_connection((address, listener.getsockname()[1]), 10, (client, 0)), listener.accept()[0]
            return [stack.enter_context(end) for end in ends]

        living, *lost = (connect() for _ in range(21))
        known = connections_to(address)
        for _, server in lost:
            server.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
            server.close()
        wake(address, known)
        for waiting, _ in lost:
            with pytest.raises(ConnectionResetError):
                waiting.recv(1)
        living[1].sendall(b"x")
        assert living[0].recv(1) == b"x"
