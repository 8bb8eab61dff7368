"""A byte that a disk changes is never served, and docs/cluster/disks.md leads back to a healthy cluster."""

import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster, page_risks, ports, spare_standby
from cluster.__main__ import main
from cluster.guard.damaged_pages import DAMAGED, HAS_FAILURES, mark_of
from cluster.postgres import Postgres
from support.client import Client
from support.cluster_view import ClusterView
from support.doctor import doctor
from support.resp import Error, RespConnection
from support.server import ROOT, run_to_exit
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


def rebuild(cluster: Cluster, node: Postgres) -> None:
    [line] = re.findall(r"(?m)^patronictl .* reinit .*", (ROOT / "docs/cluster/disks.md").read_text())
    words = line.replace("postgres-2", node.name).replace("data-cluster", str(cluster.settings.data)).split()
    subprocess.run(words, check=True, timeout=300)
    ClusterView(cluster).heal()


def says_damaged(node: Postgres, also: str = "true") -> bool:
    with contextlib.suppress(*spare_standby.FAILURES):
        return spare_standby.holds(node, f"{spare_standby.has_session(DAMAGED)} AND {also}")
    return False


def use_the_damaged_primary(cluster: Cluster) -> None:
    """It leaves a write of the damaged key in the queue."""
    with redis_of(cluster) as redis, redis_of(cluster) as beside:

        def use_another_page(number: int) -> None:
            assert beside("GET", 0) == b"x" * 900
            assert beside("INCR", "beside") == number

        with steadily(use_another_page):
            for words in [("GET", "account"), ("SET", "account", 1), ("HGET", "account", "a"), ("DEL", "account")] * 50:
                answer = redis(*words)
                assert isinstance(answer, Error) and "LOADING" not in str(answer), answer
    with contextlib.closing(Client(ClusterView(cluster).front())) as client:
        assert client.get("account", STRONG).status == 500
        assert client.put("account", b"never", {"If-Match": "*"}).status == 500
        for number in range(100):
            for key, statuses in ("account", {202}), (f"healthy-{number}", {200, 201, 202}):
                assert client.put(key, b"queued %d" % number, {"Prefer": "respond-async"}).status in statuses
        until(lambda: all(client.get(f"healthy-{n}", STRONG).status == 200 for n in range(100)), 30, "other writes")


def change_a_byte(cluster: Cluster, node: Postgres) -> None:
    """After two checkpoints, the node's replay does not write the page again."""
    primary = cluster.tiers["sql"].primary()
    end = primary.sql("VACUUM FREEZE ANALYZE; CHECKPOINT; SELECT pg_current_wal_lsn()", "armazem").strip()
    until(lambda: spare_standby.holds(node, f"pg_last_wal_replay_lsn() >= '{end}'"), 60, "the replay")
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

    until(lambda: says_damaged(node), 30, "the guard's mark", every=0.5)
    os.kill(int((node.database / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
    until(lambda: says_damaged(node, f"NOT {HAS_FAILURES}"), 60, "the mark after a crash", every=0.5)
    assert [risk.state for risk in page_risks.risks({node.name: node})] == ["degraded"]

    # The damaged node stays the primary only while no other is better.
    cluster.stop(other.name)
    until(lambda: sql.synchronous_standby() is node, 60, "the damaged node to be next", every=0.5)
    marks = [mark_of(each.database) for each in sql.servers if each is not node]
    for mark in marks:
        mark.touch()
    cluster.stop(sql.primary().name)
    until(lambda: sql.primary() is node, 60, "the failover", every=0.5)
    ClusterView(cluster).heal()
    use_the_damaged_primary(cluster)
    assert "problem store damage" in doctor("--store", cluster.store_url()).wrong
    assert sql.primary() is node

    for mark in marks:
        mark.unlink()
    until(lambda: sql.primary() not in (node, None), 60, "the guard's switchover", every=0.5)
    ClusterView(cluster).heal()
    with redis_of(cluster) as redis:
        until(lambda: redis("GET", "account") == b"queued 99", 60, "the queued writes")
    until(lambda: says_damaged(node), 30, "the mark after the switchover", every=0.5)
    rebuild(cluster, node)
    assert "queued 99" in node.sql("SELECT encode(value, 'escape') FROM armazem_records", "armazem")
    assert command(cluster, "--status") == 0


def test_an_earlier_cluster_gets_checksums_while_it_serves(cluster: Cluster) -> None:
    sql = cluster.tiers["sql"]
    primary = sql.primary()
    for node in sorted(sql.servers, key=lambda node: node is primary):
        cluster.stop(node.name)
        subprocess.run(node.as_user([node.program("pg_checksums"), "-d", node.database]), check=True, timeout=120)
    ClusterView(cluster).heal()
    code, said = run_to_exit("doctor", "--store", cluster.store_url(), seconds=60)
    assert code == 0 and "has no data checksums" in said, said
    with redis_of(cluster) as redis:

        def count(number: int) -> None:
            assert redis("INCR", "counter") == number

        with steadily(count):
            assert command(cluster, "--enable-checksums") == 0
    assert all(spare_standby.holds(node, page_risks.ARE_ON) for node in sql.servers)
    assert not doctor("--store", cluster.store_url()).wrong

    patroni = sql.patroni_of_primary()
    until(lambda: patroni.get("/config")["postgresql"]["use_pg_rewind"], 30, "the earlier setting")
    patroni.change("PATCH", "/config", {"postgresql": {"use_pg_rewind": False}})
    assert command(cluster, "--enable-checksums") == 0
    until(lambda: not patroni.get("/config")["postgresql"]["use_pg_rewind"], 30, "the operator's setting")
