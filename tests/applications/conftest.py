"""Fixtures of the tests with software that others wrote for Redis."""

import contextlib

import pytest

from api.resp.conftest import server  # noqa: F401 (with ARMAZEM_URL and ARMAZEM_REDIS_URL it is that cluster)
from cluster import Cluster, ports
from endpoint import Endpoint
from support import api_keys
from support.cluster_view import ClusterView
from support.scratch import scratch_directory
from support.server import Server


@pytest.fixture(scope="module")
def guarded_server(request, tmp_path_factory):
    """A server with API keys, and a key that has the permissions of an application."""
    if not request.getfixturevalue("server").owned:
        pytest.skip("ARMAZEM_URL is set: this test needs a server with its own API keys")
    keys = tmp_path_factory.mktemp("keys") / "keys.jsonl"
    password = api_keys.create(keys, "--allow", "read,write,delete,script")
    with contextlib.closing(Server("--redis-port", "0", "--keys", keys)) as guarded:
        yield guarded.start(), password


@pytest.fixture(scope="module")
def cluster(request):
    if not request.getfixturevalue("server").owned:
        pytest.skip("ARMAZEM_URL is set: this test needs its own cluster")
    with scratch_directory() as path:
        made = Cluster.make(
            path / "data", free_ports=True, apis=2, workers=1, sql="patroni", redis_port=ports.FROM_BASE
        )
        try:
            made.start()
            yield ClusterView(made)
        finally:
            made.stop(say=lambda text: None)


@pytest.fixture(params=[pytest.param("without-key", marks=pytest.mark.repeats), "with-key"])
def endpoint(request):
    if request.param == "without-key":
        return Endpoint(*request.getfixturevalue("server").redis_address)
    guarded, password = request.getfixturevalue("guarded_server")
    return Endpoint(*guarded.redis_address, password)
