"""Data of Debian's servers after newer ones were installed: it starts, and the guide's steps move it to them."""

import contextlib
import os

import pytest

from cluster import Cluster, data_versions, postgres, rabbitmq, server_path
from compatibility.make_fixtures import has_healthy_queue
from support.client import Client
from support.guide import Shell, guide
from support.scratch import scratch_directory
from support.wait import until

pytestmark = pytest.mark.skipif(not os.environ.get(server_path.VARIABLE), reason="needs the current servers")


def versions(cluster):
    major = cluster.components["postgres"].sql("SHOW server_version_num").strip()[:-4]
    series = cluster.components["rabbitmq-1"].api("GET", "/overview")["rabbitmq_version"].split(".")[:2]
    return major, tuple(map(int, series))


def installed():
    major = data_versions.postgres_major(postgres.server_program("postgres"))
    return major, data_versions.series_of_programs(rabbitmq.program_folders()[0])


def client_of(cluster):
    return contextlib.closing(Client(("127.0.0.1", cluster.settings.ports.of("nginx"))))


@pytest.fixture
def cluster():
    with scratch_directory() as path:
        made = Cluster.make(path / "data", free_ports=True, apis=1, workers=1, sql="single")
        try:
            yield made
        finally:
            made.stop(say=lambda text: None)


def test_old_data_starts_and_moves_to_the_new_servers(cluster, tmp_path, monkeypatch):
    shell, choices = Shell(tmp_path, cluster.settings), cluster.settings.choices
    with monkeypatch.context() as before_the_upgrade:
        before_the_upgrade.delenv(server_path.VARIABLE)
        old = installed()
        cluster.start("rabbitmq", "sql", "haproxy", "api", "nginx")
        with client_of(cluster) as client:
            until(lambda: has_healthy_queue(client), 60, "the API to reach the queue")
            assert client.put("queued", b"1", {"Prefer": "respond-async"}).status == 202
        cluster.stop()
    if data_versions.opens(installed()[1], old[1]):
        old = old[0], installed()[1]

    shell.succeeds(guide("./start.sh --cluster") + " --only rabbitmq,sql,haproxy,api,nginx")
    assert versions(cluster) == old != installed()

    shell.succeeds(guide("./stop.sh nginx api"))
    assert "start the workers" in shell.fails(guide("./start.sh --cluster --backup upgrade"))
    cluster.start("worker")
    assert "The queue is empty" in shell.succeeds(guide("./start.sh --cluster --backup upgrade"))
    shell.succeeds(guide("./stop.sh"))
    shell.succeeds(guide("mv data-cluster"))

    options = f" --port {choices.port} --port-base {choices.port_base} --apis 1 --workers 1 --sql single"
    dump = tmp_path / "upgrade.dump"
    whole = dump.read_bytes()
    dump.write_bytes(whole[:-20])
    assert "cannot be restored" in shell.fails(guide("./start.sh --cluster --restore upgrade") + options)
    assert not cluster.settings.data.exists()
    dump.write_bytes(whole)
    shell.succeeds(guide("./start.sh --cluster --restore upgrade") + options)
    assert versions(cluster) == installed()
    with client_of(cluster) as client:
        assert client.get_raw("queued").body == b"1"
