"""A cluster that a release has made with its own scripts is upgraded under load, by the manual's command."""

import contextlib
import csv
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster, processes
from cluster.patroni import call
from cluster.ports import Ports, pick_base
from faults.slips.writes import Entrance, Mark, Writes, keys_in
from released.conftest import program_0_2_0, program_0_3_0, program_0_4_0, program_0_5_0  # noqa: F401 (fixtures)
from released.history import extract
from support.cluster_view import ClusterView, converged
from support.guide import Shell, guide
from support.server import ROOT, child_environment
from support.wait import SCALE, until
from support.workload import ACKNOWLEDGED, Workload

RELEASES = {"0_2_0": "a593ab0", "0_3_0": "f91dfdf", "0_4_0": "0028973", "0_5_0": "eb32ec2a"}
STATUS = "./start.sh --cluster --status"
# An upgrade restarts no node for shared_buffers.
OF_POSTGRES = """SELECT name, setting FROM pg_settings WHERE source IN ('configuration file', 'command line')
                 AND name !~ '^(primary_|recovery_|synchronous_standby|shared_buffers)'"""


# tests/cluster/machines also upgrades the servers of 0.2.0.
@pytest.fixture(
    params=[*(pytest.param(older, marks=pytest.mark.repeats) for older in ("0_2_0", "0_3_0")), "0_4_0", "0_5_0"]
)
def cluster(request: pytest.FixtureRequest, scratch: Path) -> Iterator[Cluster]:
    with released_cluster(request.param, request.getfixturevalue(f"program_{request.param}"), scratch) as made:
        yield made


@contextlib.contextmanager
def released_cluster(release: str, program: Path, scratch: Path, *more: object) -> Iterator[Cluster]:
    base, data = pick_base(), scratch / "data"
    extract(RELEASES[release], scratch, "scripts", "deploy")
    ports = ["--port-base", base, "--port", base, "--redis-port", Ports(base, base).of("haproxy-resp")]
    options = map(str, ["--data", data, "--apis", 2, "--workers", 2, "--value-max", "3MiB", *ports, *more])
    environment = child_environment({"PYTHONPATH": str(scratch / "scripts"), "ARMAZEM_BIN": str(program)})
    try:
        command = [sys.executable, "-m", "cluster", "start", *options]
        subprocess.run(command, env=environment, stdout=subprocess.DEVNULL, check=True, timeout=600 * SCALE)
        yield Cluster.load(data)
    finally:
        if made := Cluster.load(data):
            made.stop()


def make_own_settings(cluster: Cluster) -> None:
    sql = cluster.tiers["sql"]
    own = {"retry_timeout": 6, "postgresql": {"parameters": {"wal_keep_size": "640MB"}}}
    assert call(sql.primary().patroni_port, "PATCH", "/config", own, cluster.settings.secret("patroni"))[0] == 200
    for node in sql.servers:
        node.sql("ALTER SYSTEM SET work_mem = '5MB'; SELECT pg_reload_conf()")
        until(lambda node=node: node.sql("SHOW wal_keep_size; SHOW work_mem") == "640MB\n5MB\n", 60, "settings", 0.5)


def configuration_of(cluster: Cluster) -> dict[str, object]:
    """It asks the servers where they can tell, and does not use the comparison that is under test."""
    sql, found = cluster.tiers["sql"], {}
    for name, part in cluster.components.items():
        for file in part.home.iterdir():
            if file.suffix in (".cfg", ".conf", ".config", ".json", ".toml", ".yml") and file.name != "nodes.conf":
                text = re.sub(r"(?s)\nbootstrap:.*?\n\n", "", file.read_text())  # Patroni is asked for that part.
                found[f"{name}/{file.name}"] = re.findall(
                    r"(?m)^ *(?![#%]|cluster_formation.classic|shared_buffers)\S.*", text
                )
    for node in sql.servers:
        found[f"{node.name} settings"] = sorted(node.sql(OF_POSTGRES).splitlines())
        found[node.guard.name] = [word for word in processes.command_of(node.guard.running()) if "-pid" not in word]
    for part in cluster.select(["sql", "api", "worker"]):
        found[part.name] = processes.command_of(part.daemon.running())
    found["Patroni"] = call(sql.primary().patroni_port, "GET", "/config")[1]
    haproxy = cluster.components["haproxy"]
    rows = csv.DictReader(haproxy.statistics("/;csv").splitlines())
    found["HAProxy"] = [len(haproxy.daemon.family()), *((row["# pxname"], row["svname"], row["slim"]) for row in rows)]
    return found


def guard_in(tree: Path) -> list[bytes]:
    return [file.read_bytes() for file in sorted((tree / "scripts/cluster/guard").rglob("*.py"))]


def test_the_configuration_becomes_that_of_a_new_cluster(cluster: Cluster, scratch: Path, tmp_path: Path) -> None:
    shell, view = Shell(tmp_path, cluster.settings), ClusterView(cluster)
    make_own_settings(cluster)
    code, said = shell.run(STATUS)
    if guard_in(scratch) != guard_in(ROOT):
        assert code == 3 and re.search(r"\ndegraded: configuration: .*the guard of.*--rolling-restart", said), said
        assert "\nok: " not in said
    standbys_wait = cluster.tiers["sql"].primary().sql("SHOW max_standby_streaming_delay") == "-1\n"
    said = shell.succeeds(guide("./start.sh --cluster --backup monday"))
    assert ("as before an upgrade. Dumping the primary" in said) != standbys_wait, said
    caches = [part.daemon.running() for part in cluster.select(["redis"])]
    restarts_servers = bool(cluster.outdated_servers())

    with Workload(view.front(), writers=2, keep_alive=False) as load:
        until(lambda: load.count("PUT", ACKNOWLEDGED) >= 100, 60, "the clients to be at work")
        begun = time.monotonic()
        print(shell.succeeds(guide("./start.sh --cluster --rolling-restart")))
        gap = load.longest_gap("PUT", ACKNOWLEDGED, begun, time.monotonic())
    print(f"PUT {load.statuses('PUT')}, GET {load.statuses('GET')}, longest gap {gap:.1f} s")
    assert set(load.statuses("PUT")) <= set(ACKNOWLEDGED) and load.violations == []
    assert set(load.statuses("GET")) <= ({200, 503} if restarts_servers else {200})
    converged(load, view.front())
    assert "\nok: " in shell.succeeds(STATUS)
    assert [part.daemon.running() for part in cluster.select(["redis"])] == caches
    (link := tmp_path / "link").symlink_to(cluster.settings.data)
    assert Cluster.load(link).differences() == {}

    upgraded = configuration_of(cluster)
    cluster.stop()
    for part in cluster.components.values():
        shutil.rmtree(part.home)
    cluster.start()
    make_own_settings(cluster)
    assert upgraded == configuration_of(cluster)


def test_the_archive_of_0_5_0_continues(request: pytest.FixtureRequest, scratch: Path, tmp_path: Path) -> None:
    (archive := scratch / "archive").mkdir()
    with released_cluster("0_5_0", request.getfixturevalue("program_0_5_0"), scratch, "--archive", archive) as cluster:
        shell, redis = Shell(tmp_path, cluster.settings), ("127.0.0.1", cluster.settings.choices.redis_port)
        with contextlib.closing(Writes(Entrance(ClusterView(cluster).front(), redis))) as writes:
            writes.await_more(100)
            assert writes.judge() == []
            before = Mark(frozenset(writes.kept), time.time())
            shell.succeeds(guide("./start.sh --cluster --rolling-restart"))
            writes.await_more(100)
            assert writes.judge() == []
            shell.succeeds("./start.sh --cluster --at now --backup drill.dump")
            assert {write.key for write in writes.kept} <= keys_in(tmp_path / "drill.dump")
            said = shell.succeeds(STATUS)
            assert "archive: it restores" in said and "gap" not in said, said
            assert len(list(archive.glob("backup/*/*F"))) == 1, "only the full copy of 0.5.0"
            shell.succeeds(f"./start.sh --cluster --at {before.end}")
            ended = time.time()
            writes.await_more()
            assert writes.judge_restore(before, ended, has_succeeded=True, undoes_queue=True) == []
