"""What a start makes of the data that it finds: other versions, and brokers that have lost their disks."""

import os
import shutil
import subprocess

import pytest

from cluster import Cluster, rabbitmq, server_path
from containers import __main__ as containers
from containers import render
from containers.layout import RABBITMQ, Choices, Deployment
from support.guide import Shell
from support.scratch import scratch_directory
from support.server import ROOT

FLAGS = {
    "3.10": "[implicit_default_bindings,quorum_queue].",
    "3.13": "[feature_flags_v2,message_containers,quorum_queue].",
    "4.2": "[feature_flags_v2,khepri_db,message_containers,'rabbitmq_4.0.0','rabbitmq_4.2.0'].",
}


@pytest.fixture
def folder():
    with scratch_directory() as path:
        yield path


def cluster_in(folder, sql="single"):
    made = Cluster.make(folder / "data", free_ports=True, sql=sql)
    made.settings.save()
    return made


def program(path, body):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path.parent


def install_postgres(folder, major):
    return program(folder / f"postgres-{major}/postgres", f"echo 'postgres (PostgreSQL) {major}.1'")


def install_rabbitmq(folder, series):
    (folder / f"{series}/plugins/rabbit-{series}.5").mkdir(parents=True)
    return program(folder / f"{series}/sbin/rabbitmq-server", "exit 1")


def write_database(node, major):
    node.database.mkdir(parents=True)
    (node.database / "PG_VERSION").write_text(f"{major}\n")


def write_broker(disk, series="3.10"):
    disk.data.mkdir(parents=True)
    (disk.data / "schema.DAT").touch()
    (disk.base / f"{disk.node}-feature_flags").write_text(FLAGS[series])


def run_printed_move(text):
    subprocess.run(next(line for line in text.splitlines() if line.startswith("  mv ")), shell=True, check=True)


def test_postgresql_has_the_version_of_the_data_also_on_an_empty_node(folder, monkeypatch):
    new, old = install_postgres(folder, 99), install_postgres(folder, 98)
    monkeypatch.setenv(server_path.VARIABLE, f"{new}:{old}")
    nodes = cluster_in(folder, "patroni").tiers["sql"].servers
    assert nodes[0].program("postgres") == str(new / "postgres")
    write_database(nodes[1], 98)
    assert {node.program("postgres") for node in nodes} == {str(old / "postgres")}


def test_data_without_its_postgresql_is_refused_before_anything_starts(folder, tmp_path):
    cluster = cluster_in(folder)
    write_database(cluster.components["postgres"], 11)
    text = Shell(tmp_path, cluster.settings).fails("./start.sh --cluster")
    assert "data of PostgreSQL 11" in text and "Install postgresql-11" in text and "#newer-servers" in text, text
    assert not list((folder / "data/pids").iterdir())


@pytest.mark.parametrize(
    ("data", "installed", "chosen"),
    [("3.10", ["4.2", "3.10"], "3.10"), ("3.13", ["4.0"], "4.0"), ("4.2", ["3.10", "4.0", "4.3"], "4.3")],
)
def test_rabbitmq_is_one_that_opens_the_data(folder, monkeypatch, data, installed, chosen):
    folders = {series: install_rabbitmq(folder, series) for series in installed}
    monkeypatch.setattr(rabbitmq, "program_folders", lambda: list(folders.values()))
    brokers = cluster_in(folder).tiers["rabbitmq"]
    write_broker(brokers.nodes[0].disk, data)
    assert brokers.programs() == folders[chosen]


@pytest.mark.parametrize(("data", "installed"), [("3.10", "4.0"), ("4.2", "4.0")])
def test_data_without_its_rabbitmq_is_refused_with_steps_that_work(folder, monkeypatch, data, installed):
    programs = install_rabbitmq(folder, installed)
    monkeypatch.setattr(rabbitmq, "program_folders", lambda: [programs])
    cluster = cluster_in(folder)
    brokers = cluster.tiers["rabbitmq"]
    for node in brokers.nodes:
        write_broker(node.disk, data)
    with pytest.raises(RuntimeError, match=f"data of RabbitMQ {data}, which RabbitMQ {installed} cannot") as refused:
        cluster.start()
    assert not list((folder / "data/pids").iterdir())
    run_printed_move(str(refused.value))
    brokers.check(brokers.components)
    assert len(list(folder.glob("data/rabbitmq-?/db.old/*/schema.DAT"))) == 3


@pytest.fixture
def deployment(tmp_path):
    made = Deployment(tmp_path, Choices(net="10.0.0", store="postgres"))
    render.render(made)
    return made


@pytest.fixture
def founded(deployment):
    for disk in deployment.broker_disks().disks:
        write_broker(disk)
    render.render_brokers(deployment)
    return deployment


def peers(deployment, name):
    """(of RabbitMQ's configuration, of the start script)"""
    config = deployment.data / "config" / name
    lines = (config / "rabbitmq.conf").read_text().splitlines()
    joined = [line.split("@")[1] for line in lines if line.startswith("cluster_formation.classic_config.nodes")]
    return joined, (config / "peers").read_text().replace("rabbit@", "").split()


def test_only_the_first_container_of_a_new_system_founds_a_cluster(deployment):
    for _ in range(2):
        assert peers(deployment, "rabbitmq-1") == ([], [])
        assert peers(deployment, "rabbitmq-3") == (["rabbitmq-1", "rabbitmq-3"], [])
        if not deployment.broker_disks().with_data():  # and again, as after an interrupted first start
            write_broker(deployment.broker_disks().disks[0])
        containers.check_brokers(deployment, [])
        render.render(deployment)


@pytest.mark.parametrize("lost", RABBITMQ)
def test_an_empty_container_joins_the_others(founded, lost):
    wanted = RABBITMQ, [name for name in RABBITMQ if name != lost]
    assert peers(founded, lost) == wanted, "Docker may restart it at any time"
    shutil.rmtree(founded.data / lost)
    containers.check_brokers(founded, [{"service": wanted[1][0], "state": "running"}])
    assert not list(founded.data.glob("*/mnesia/*/force_load"))
    containers.check_brokers(founded, [])
    assert len(list(founded.data.glob("*/mnesia/*/force_load"))) == 1
    render.render(founded)
    assert peers(founded, lost) == wanted


@pytest.mark.parametrize("kept", RABBITMQ)
def test_two_empty_brokers_are_refused_with_steps_that_work(founded, kept):
    for name in set(RABBITMQ) - {kept}:
        shutil.rmtree(founded.data / name)
    with pytest.raises(RuntimeError, match=f"{kept} alone cannot continue") as refused:
        containers.check_brokers(founded, [])
    run_printed_move(str(refused.value))
    containers.check_brokers(founded, [])
    render.render(founded)
    assert peers(founded, "rabbitmq-1") == ([], [])


def test_the_command_of_a_container_restores_the_cookie_and_keeps_the_data(founded, tmp_path):
    home, config = founded.data / "rabbitmq-2", founded.data / "config/rabbitmq-2"
    assert "command: [sh, /etc/armazem/start-node.sh]" in (ROOT / "compose.yaml").read_text()
    (home / ".erlang.cookie").unlink()
    environment = {
        "PATH": f"{program(tmp_path / 'bin/rabbitmq-server', 'echo started')}:{os.defpath}",
        "HOME": home,
        "RABBITMQ_CONFIG_FILE": config / "rabbitmq.conf",
        "RABBITMQ_MNESIA_BASE": home / "mnesia",
        "RABBITMQ_NODENAME": "rabbit@rabbitmq-2",
    }
    said = subprocess.check_output(["sh", config / "start-node.sh"], env=environment, text=True, timeout=60)
    assert said == "started\n" and len(founded.broker_disks().with_data()) == 3
    assert (home / ".erlang.cookie").read_text() == founded.secret("erlang-cookie")
    assert (home / ".erlang.cookie").stat().st_mode & 0o777 == 0o400


@pytest.mark.skipif(not shutil.which("/usr/lib/rabbitmq/bin/rabbitmq-server"), reason="needs Debian's RabbitMQ")
def test_debians_rabbitmq_gets_debians_erlang_whatever_the_path_has(tmp_path, monkeypatch):
    newer = tmp_path / "erl"
    newer.touch(mode=0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.delenv(server_path.VARIABLE, raising=False)
    with scratch_directory() as scratch:
        node = Cluster.make(scratch / "data", free_ports=True).components["rabbitmq-1"]
        assert shutil.which("erl", path=node.environment()["PATH"]) == "/usr/bin/erl"
