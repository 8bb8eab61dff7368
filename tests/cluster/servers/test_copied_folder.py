"""No command on a copy of a cluster's folder acts on the original."""

import contextlib
import subprocess
import sys

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from support.client import Client
from support.cluster_view import ClusterView
from support.server import ROOT, binary, child_environment


def run(action, data, *options):
    done = subprocess.run(
        [sys.executable, "-B", "-m", "cluster", action, "--data", data, *map(str, options)],
        env=child_environment({"PYTHONPATH": str(ROOT / "scripts"), "ARMAZEM_BIN": str(binary())}),
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


@pytest.fixture
def production(scratch):
    cluster = Cluster.make(scratch / "production", free_ports=True, apis=1, workers=1)
    try:
        cluster.start("etcd-1", "etcd-2", "etcd-3")
        yield cluster
    finally:
        cluster.stop()


def copy_of(cluster):
    """Files that a running server removes meanwhile do not matter."""
    copy = cluster.settings.data.with_name("staging")
    subprocess.run(["cp", "-a", cluster.settings.data, copy], check=False, timeout=300)
    return copy


def pids_of(cluster):
    return {name: part.daemon.running() for name, part in cluster.components.items()}, cluster.rotation.running()


def test_a_copy_of_a_running_cluster(production, scratch):
    before, copy = pids_of(production), copy_of(production)
    for options in [], ["--port", pick_base()], ["--status"], ["--rolling-restart"], ["--backup", scratch / "dump"]:
        code, text = run("start", copy, *options)
        assert code == 1 and f"belongs to the cluster in {production.settings.data}" in text, text
    for options in [], ["etcd-1"], ["--wipe"]:
        code, text = run("stop", copy, *options)
        assert code == 0 and "nothing runs in" in text, text
    assert not copy.exists()
    assert pids_of(production) == before


def test_a_copy_of_a_stopped_cluster_does_not_call_the_original(production):
    production.stop()
    copy = copy_of(production)
    code, text = run("start", copy, "--port-base", base := pick_base(), "--port", base)
    assert code == 1 and "would call the ports" in text, text
    assert not list(copy.glob("pids/*.pid"))


@pytest.mark.parametrize("way", ["link", "move"])
def test_the_same_folder_is_found_under_another_name(production, scratch, way):
    data, other = production.settings.data, scratch / "other"
    other.symlink_to(data) if way == "link" else data.rename(other)
    try:
        code, text = run("stop", other)
    finally:
        if way == "move":
            other.rename(data)
    assert code == 0 and "etcd-1: stopped" in text, text


def test_a_cluster_in_the_folder_of_another_one_is_stopped(production):
    inner = Cluster.make(production.settings.data / "inner", free_ports=True)
    try:
        inner.start("etcd-1", "etcd-2", "etcd-3")
        code, text = run("stop", inner.settings.data)
    finally:
        inner.stop()
    assert code == 0 and "etcd-1: stopped" in text, text
    assert production.is_running("etcd-1")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["staging", "cópia"])
def test_the_queues_of_a_copy_have_their_own_files(scratch, name):
    original = Cluster.make(scratch / "production", free_ports=True, apis=1, workers=1, sql="single")
    try:
        original.start()
        original.stop("worker")
        with contextlib.closing(Client(ClusterView(original).front())) as http:
            assert http.put("queued", b"value", {"Prefer": "respond-async"}).status == 202
    finally:
        original.stop()
    subprocess.run(["cp", "-a", original.settings.data, scratch / name], check=True, timeout=300)
    original.settings.data.rename(scratch / "out-of-reach")
    copy = Cluster.load(scratch / name)
    try:
        copy.start()
        ClusterView(copy).wait_until_drained()
        with contextlib.closing(Client(ClusterView(copy).front())) as http:
            assert http.get("queued").status == 200
    finally:
        copy.stop()
    assert not original.settings.data.exists()
