"""The configuration that ./start.sh --docker writes."""

import re
import string
import subprocess
import tomllib

import pytest

from cluster.component import program
from cluster.patroni import Etcd
from cluster.settings import Settings
from containers import render, setup
from containers.layout import STORES, Choices, Deployment
from support.server import ROOT


@pytest.fixture(params=sorted(STORES))
def config(request, tmp_path):
    render.render(Deployment(tmp_path, Choices(net="10.0.0", store=request.param)))
    return tmp_path / "config"


def cpus_of(section):
    compose = (ROOT / "compose.yaml").read_text()
    return re.search(r"cpus: (\d+)", compose.partition(section)[2])[1]


def test_threads_follow_the_limit_of_the_container_and_not_the_cores_of_the_host(config):
    for service in "api", "worker":
        assert tomllib.loads((config / service / "armazem.toml").read_text())["threads"] == cpus_of("\nx-armazem:")
    nginx_cpus = cpus_of("\n  nginx:")
    assert f"\nworker_processes {nginx_cpus};" in (config / "nginx/nginx.conf").read_text()


def test_the_redis_port_is_off_by_default(config):
    assert "frontend resp" not in (config / "haproxy/haproxy.cfg").read_text()
    assert "redis-port" not in Deployment(config, Choices()).variables()["COMPOSE_FILE"]


def test_compose_and_haproxy_agree_on_the_redis_port(tmp_path):
    deployment = Deployment(tmp_path, Choices(net="10.0.0", store="postgres", redis_port=7000))
    render.render(deployment)
    config, variables = tmp_path / "config/haproxy/haproxy.cfg", deployment.variables()
    with open(variables["COMPOSE_FILE"].split(":")[-1]) as file:
        compose = string.Template(file.read()).substitute(variables)
    [inside] = re.findall(r'"127.0.0.1:7000:(\d+)"', compose)
    of_apis = tomllib.loads((tmp_path / "config/api/armazem.toml").read_text())["redis-port"]
    assert f"bind 0.0.0.0:{inside} " in config.read_text()
    assert f" api:{of_apis} check port 8000 " in config.read_text()
    subprocess.run([program("haproxy", package="haproxy"), "-c", "-f", config], check=True, timeout=60)


def test_every_version_of_rabbitmq_gets_the_same_size_of_its_log(config):
    [size] = re.findall(r"raft.wal_max_size_bytes = (\d+)", (config / "rabbitmq-1/rabbitmq.conf").read_text())
    assert f"{{quorum_wal_max_size_bytes, {size}}}" in (config / "rabbitmq-1/advanced.config").read_text()


def test_etcd_has_the_limits_and_timeouts_of_the_native_cluster(tmp_path):
    compose = (ROOT / "compose.yaml").read_text()
    of_compose = {
        f"--{name.lower().replace('_', '-')}={value}" for name, value in re.findall(r'ETCD_(\w+): "?([^"\n]+)', compose)
    }
    native = {
        flag
        for flag in Etcd(Settings.make(tmp_path), 1).command()[1:]
        if not re.match("--(name|data-dir|listen|advertise|initial)", flag)
    }
    assert any("auto-compaction" in flag for flag in native) and native <= of_compose


def test_compose_and_the_script_have_the_same_images(tmp_path):
    text = "".join(file.read_text() for file in (ROOT / "compose.yaml", ROOT / "deploy/compose/cockroach.yaml"))
    images = Deployment(tmp_path, Choices()).images()
    del images["POSTGRES_IMAGE"]  # Only the script offers that store.
    assert dict(re.findall(r"\$\{(\w+_IMAGE):-([^$}]+)}", text)) == images


@pytest.mark.parametrize("store", ["patroni", "cockroach"])
def test_setup_writes_each_file_once_and_into_a_volume(tmp_path, store):
    def files():
        return {file: file.stat().st_ino for file in tmp_path.rglob("*") if file.is_file()}

    setup.set_up(tmp_path, store, "10.0.0")
    first = files()
    setup.set_up(tmp_path, store, "10.0.0")
    assert files() == first
    text = "".join(file.read_text() for file in (ROOT / "compose.yaml", ROOT / "deploy/compose/cockroach.yaml"))
    volumes = [tmp_path / folder for folder in ("secrets", *re.findall(r":/armazem/(\S+)", text))]
    assert [file.name for file in first if not any(map(file.is_relative_to, volumes))] == ["deployment.json"]


@pytest.mark.parametrize(("store", "net"), [("cockroach", "10.0.0"), ("patroni", "10.0.1")])
def test_setup_keeps_the_store_and_the_network_of_the_first_start(tmp_path, store, net):
    setup.set_up(tmp_path, "patroni", "10.0.0")
    with pytest.raises(RuntimeError, match=r"have the store patroni in the network 10\.0\.0"):
        setup.set_up(tmp_path, store, net)
    assert not (tmp_path / "config/cockroach").exists()
