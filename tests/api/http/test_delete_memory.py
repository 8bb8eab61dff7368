"""A batch of deletes does not hold the old values in memory."""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from support.client import Client
from support.resp_checks import MiB, Start
from support.server import Server
from support.transactions import delete, results_of, send
from support.wait import SLOW

pytestmark = pytest.mark.slow

TOTAL_MIB = 192


def peak_mib(server: Server) -> int:
    peak = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{server.pid}/status").read_text(encoding="utf-8"))
    assert peak is not None
    return int(peak[1]) >> 10


@pytest.mark.skipif(SLOW, reason="ARMAZEM_SLOW=1: sanitizers need memory of their own")
@pytest.mark.parametrize("value_mib", [1, 8])
def test_the_old_values_are_read_in_pieces(
    start_server: Start, make_client: Callable[[Server], Client], value_mib: int
) -> None:
    server = start_server("--block-cache", "64MiB", "--value-max", f"{value_mib}MiB", "--store-timeout", "30s")
    client = make_client(server)
    keys = [f"large/{number}" for number in range(TOTAL_MIB // value_mib)]
    for key in keys:
        assert client.put(key, b"x" * (value_mib * MiB)).status == 201
    server.stop()
    client = make_client(server.restart())
    before = peak_mib(server)
    assert {result["status"] for result in results_of(send(client, map(delete, keys)))} == {204}
    grown = peak_mib(server) - before
    print(f"the peak has grown by {grown} MiB")
    assert grown < 128  # The block cache may fill, and one piece has 32 MiB.
