"""The configuration that ./start.sh --docker writes."""

import re
import tomllib

import pytest

from containers import render
from containers.layout import STORES, Choices, Deployment
from support.server import ROOT


@pytest.fixture(params=sorted(STORES))
def config(request, tmp_path):
    render.render(Deployment(tmp_path, Choices(net="10.0.0", store=request.param)))
    return tmp_path / "config"


def cpus_of(section):
    compose = (ROOT / "deploy/compose.yaml").read_text()
    return re.search(r"cpus: (\d+)", compose.partition(section)[2])[1]


def test_threads_follow_the_limit_of_the_container_and_not_the_cores_of_the_host(config):
    for service in "api", "worker":
        assert tomllib.loads((config / service / "armazem.toml").read_text())["threads"] == cpus_of("\nx-armazem:")
    nginx_cpus = cpus_of("\n  nginx:")
    assert f"\nworker_processes {nginx_cpus};" in (config / "nginx/nginx.conf").read_text()


def test_every_version_of_rabbitmq_gets_the_same_size_of_its_log(config):
    [size] = re.findall(r"raft.wal_max_size_bytes = (\d+)", (config / "rabbitmq-1/rabbitmq.conf").read_text())
    assert f"{{quorum_wal_max_size_bytes, {size}}}" in (config / "rabbitmq-1/advanced.config").read_text()
