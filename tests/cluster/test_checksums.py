"""A byte that a disk changes is never served, and docs/cluster/disks.md leads back to a healthy cluster."""

import contextlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster, checksums, ports
from cluster.__main__ import main
from cluster.postgres import Postgres
from support.client import Client
from support.cluster_view import ClusterView
from support.doctor import doctor
from support.resp import Error, RespConnection
from support.server import ROOT
from support.steady_client import steadily
from support.wait import until

pytestmark = pytest.mark.slow
STRONG = {"Cache-Control": "no-cache"}


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, apis=1, workers=1, redis_port=ports.FROM_BASE)
    try:
        made.start()
        yield made
    finally:
        made.stop()


def command(cluster: Cluster, *words: object) -> int:
    return main(["start", "--data", str(cluster.settings.data), *map(str, words)])


def redis_of(cluster: Cluster) -> RespConnection:
    return RespConnection(("127.0.0.1", cluster.settings.choices.redis_port))


def type_in(cluster: Cluster, verb: str, node: Postgres) -> None:
    [line] = re.findall(rf"(?m)^patronictl .* {verb} .*", (ROOT / "docs/cluster/disks.md").read_text())
    words = line.replace("postgres-2", node.name).replace("data-cluster", str(cluster.settings.data)).split()
    subprocess.run(words, check=True, timeout=300)
    ClusterView(cluster).heal()


def change_a_byte(cluster: Cluster, node: Postgres) -> None:
    """After two checkpoints, the node's replay does not write the page again."""
    primary = cluster.tiers["sql"].primary()
    end = primary.sql("VACUUM FREEZE ANALYZE; CHECKPOINT; SELECT pg_current_wal_lsn()", "armazem").strip()
    until(lambda: checksums.holds(node, f"pg_last_wal_replay_lsn() >= '{end}'"), 60, "the replay")
    file = node.database / node.sql("CHECKPOINT; SELECT pg_relation_filepath('armazem_records')", "armazem").strip()
    cluster.stop(node.name)
    assert b"balance=1000" in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(b"balance=1000", b"balance=9000"))
    cluster.start(node.name)


def test_a_changed_byte_is_neither_backed_up_nor_served(
    cluster: Cluster, scratch: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    sql = cluster.tiers["sql"]
    with redis_of(cluster) as redis:
        for number in range(60):
            key, value = ("account", "balance=1000".ljust(900)) if number == 30 else (number, "x" * 900)
            assert redis("SET", key, value) == "OK"
        # PostgreSQL reads all of a tiny table for any key.
        assert redis("MSET", *(word for number in range(100, 20_000) for word in (number, "x"))) == "OK"
    other = sql.synchronous_standby()
    node = next(node for node in sql.servers if node not in (sql.primary(), other))
    change_a_byte(cluster, node)

    assert command(cluster, "--backup", scratch / "dump") == 1 and not list(scratch.iterdir())
    assert command(cluster, "--status") == 3
    assert f"degraded: {node.name}: it has read damaged pages" in capsys.readouterr().out

    cluster.stop(other.name)
    until(lambda: sql.synchronous_standby() is node, 60, "the damaged node to be next", every=0.5)
    cluster.start(other.name)
    type_in(cluster, "switchover", node)
    assert sql.primary() is node
    with redis_of(cluster) as redis, redis_of(cluster) as beside:

        def read_another_page(_: int) -> None:
            assert beside("GET", 0) == b"x" * 900

        with steadily(read_another_page):
            assert all(isinstance(redis("GET", "account"), Error) for _ in range(200))
    with contextlib.closing(Client(ClusterView(cluster).front())) as client:
        assert client.get("account", STRONG).status == 500
    assert "problem store damage" in doctor("--store", cluster.store_url()).wrong

    type_in(cluster, "switchover", node)
    type_in(cluster, "reinit", node)
    assert "balance=1000" in node.sql("SELECT encode(value, 'escape') FROM armazem_records", "armazem")
    assert command(cluster, "--status") == 0


def test_an_earlier_cluster_gets_checksums_while_it_serves(cluster: Cluster) -> None:
    sql = cluster.tiers["sql"]
    primary = sql.primary()
    for node in sorted(sql.servers, key=lambda node: node is primary):
        cluster.stop(node.name)
        subprocess.run(node.as_user([node.program("pg_checksums"), "-d", node.database]), check=True, timeout=120)
    ClusterView(cluster).heal()
    assert "warning store checksums" in doctor("--store", cluster.store_url()).wrong
    with redis_of(cluster) as redis:

        def count(number: int) -> None:
            assert redis("INCR", "counter") == number

        with steadily(count):
            assert command(cluster, "--enable-checksums") == 0
    assert all(checksums.holds(node, checksums.ARE_ON) for node in sql.servers)
    assert not doctor("--store", cluster.store_url()).wrong
