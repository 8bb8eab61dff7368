"""The cluster of `./test.sh cluster/current` runs the current servers. On Debian's servers these tests fail."""

import os
import re
import subprocess

import pytest

from cluster import Cluster
from support import tiers
from support.current_servers import VERSIONS


@pytest.fixture(scope="module")
def cluster():
    directory = os.environ.get("ARMAZEM_CLUSTER")
    assert directory, "ARMAZEM_CLUSTER is not set. Run these tests with ./test.sh cluster/current."
    return Cluster.load(directory)


def assert_current(package, version):
    assert version.startswith(VERSIONS[package] + "."), f"expected {package} {VERSIONS[package]}, found {version}"


def test_every_broker_is_current(cluster):
    nodes = cluster.tiers["rabbitmq"].nodes
    assert len(nodes) == 3
    for node in nodes:
        assert_current("rabbitmq-server", node.api("GET", "/overview", seconds=60)["rabbitmq_version"])


def test_every_cache_node_is_a_current_valkey(cluster):
    nodes = cluster.tiers["redis"].components
    assert len(nodes) == 6
    for node in nodes:
        server = node.fields("INFO", "server")
        assert_current("valkey-server", server.get("valkey_version", f"Redis {server['redis_version']}"))


def test_the_database_is_current(cluster):
    assert_current("postgresql", cluster.components["postgres"].sql("SHOW server_version"))


def test_the_contract_tests_use_this_cluster(cluster):
    expected = tiers.exports(cluster, tiers.TIERS)
    assert {name: os.environ.get(name) for name in expected} == expected


@pytest.mark.parametrize(
    ("program", "package"), [("redis-server", "valkey-server"), ("psql", "postgresql"), ("pg_dump", "postgresql")]
)
def test_programs_that_tests_start_from_path_are_current(program, package):
    output = subprocess.check_output([program, "--version"], text=True, timeout=60)
    assert_current(package, re.search(r"\d+\.[\d.]+", output)[0])
