"""Clusters that releases have made with their own scripts are upgraded: that of the last release under load."""

import contextlib
import csv
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, processes
from cluster.patroni import call
from cluster.ports import Ports, pick_base
from faults.slips.writes import Entrance, Mark, Writes, keys_in
from released.history import LAST_RELEASE, extract
from support.cluster_view import ClusterView, converged
from support.guide import Shell, guide
from support.server import ROOT, binary, child_environment
from support.wait import SCALE, until
from support.workload import ACKNOWLEDGED, Workload

STATUS = "./start.sh --cluster --status"
# An upgrade restarts no node for shared_buffers.
OF_POSTGRES = """SELECT name, setting FROM pg_settings WHERE source IN ('configuration file', 'command line')
                 AND name !~ '^(primary_|recovery_|synchronous_standby|shared_buffers)'"""


@contextlib.contextmanager
def released_cluster(commit: str, program: Path, scratch: Path, *more: object) -> Iterator[Cluster]:
    base, data = pick_base(), scratch / "data"
    extract(commit, scratch, "scripts", "deploy")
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


def assert_configured_like_a_new_one(cluster: Cluster) -> None:
    upgraded = configuration_of(cluster)
    cluster.stop()
    for part in cluster.components.values():
        shutil.rmtree(part.home)
    cluster.start()
    make_own_settings(cluster)
    assert upgraded == configuration_of(cluster)


def test_from_the_last_release_under_load(last_release: Path, scratch: Path, tmp_path: Path) -> None:
    with released_cluster(LAST_RELEASE, last_release, scratch) as cluster:
        shell, view = Shell(tmp_path, cluster.settings), ClusterView(cluster)
        make_own_settings(cluster)
        code, said = shell.run(STATUS)
        if guard_in(scratch) != guard_in(ROOT):
            assert code == 3 and re.search(r"\ndegraded: configuration: .*the guard of.*--rolling-restart", said), said
            assert "\nok: " not in said
        shell.succeeds(guide("./start.sh --cluster --backup monday"))
        caches = [part.daemon.running() for part in cluster.select(["redis"])]
        restarts_servers = bool(cluster.outdated_servers())

        with Workload(view.front(), writers=2, keep_alive=False) as load:
            until(lambda: load.count("PUT", ACKNOWLEDGED) >= 100, 60, "the clients to be at work")
            begun = time.monotonic()
            print(shell.succeeds(guide("./start.sh --cluster --rolling-restart")))
            gap = load.longest_gap("PUT", ACKNOWLEDGED, begun, time.monotonic())
        print(f"PUT {load.statuses('PUT')}, GET {load.statuses('GET')}, longest gap {gap:.1f} s")
        # An API process of 0.6.0 answers 202 when a worker is late.
        assert set(load.statuses("PUT")) <= {*ACKNOWLEDGED, 202} and load.violations == []
        assert set(load.statuses("GET")) <= ({200, 503} if restarts_servers else {200})
        converged(load, view.front())
        assert "\nok: " in shell.succeeds(STATUS)
        assert [part.daemon.running() for part in cluster.select(["redis"])] == caches
        (link := tmp_path / "link").symlink_to(cluster.settings.data)
        assert Cluster.load(link).differences() == {}
        assert_configured_like_a_new_one(Cluster.load(cluster.settings.data))


def test_the_servers_of_0_2_0_are_stopped_upgraded_and_started(scratch: Path, tmp_path: Path) -> None:
    """They have the oldest configuration that a start must convert, and need no program of that release."""
    with released_cluster("a593ab0", Path(binary()), scratch, "--only", "sql,rabbitmq,redis") as cluster:
        shell = Shell(tmp_path, cluster.settings)
        make_own_settings(cluster)
        cluster.tiers["sql"].primary().sql("CREATE TABLE kept AS SELECT 'of 0.2.0' AS text")
        shell.succeeds("./stop.sh")
        shell.succeeds("./start.sh --cluster")
        assert "\nok: " in shell.succeeds(STATUS)
        assert cluster.tiers["sql"].primary().sql("SELECT text FROM kept") == "of 0.2.0\n"
        assert_configured_like_a_new_one(Cluster.load(cluster.settings.data))


def test_the_archive_of_the_last_release_continues(last_release: Path, scratch: Path, tmp_path: Path) -> None:
    (archive := scratch / "archive").mkdir()
    with released_cluster(LAST_RELEASE, last_release, scratch, "--archive", archive) as cluster:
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
            assert len(list(archive.glob("backup/*/*F"))) == 1, "only the full copy of the release"
            shell.succeeds(f"./start.sh --cluster --at {before.end}")
            ended = time.time()
            writes.await_more()
            assert writes.judge_restore(before, ended, has_succeeded=True, undoes_queue=True) == []
