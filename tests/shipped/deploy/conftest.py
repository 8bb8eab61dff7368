"""A whole cluster (that of ./test.sh where it runs), and what its processes say at /metrics."""
import subprocess

import pytest

from e2e.conftest import running_cluster  # noqa: F401 (a fixture)
from support.certificate import Certificate
from support.client import Client
from support.http_raw import request_bytes
from support.metrics import fetch_metrics, parse
from support.resp import RespConnection
from support.server import Server, binary, child_environment
from support.tls import TlsConnection
from support.wait import until


def used(address):
    """The metrics of an API after one request of each kind: routes appear with their first request."""
    client = Client(address)
    assert client.put("deploy-metrics", b"x").status in (200, 201)
    assert client.get("deploy-metrics").status == 200
    assert client.put_json("deploy-metrics", "y").status in (200, 201)
    client.close()
    return fetch_metrics(address)


@pytest.fixture(scope="session")
def api_metrics(running_cluster):  # noqa: F811
    return used(("127.0.0.1", running_cluster.settings.ports.of("api", 1)))


@pytest.fixture(scope="session")
def worker_address(running_cluster):  # noqa: F811
    return "127.0.0.1", running_cluster.settings.ports.of("worker", 1)


@pytest.fixture(scope="session")
def worker_metrics(worker_address):
    return fetch_metrics(worker_address)


@pytest.fixture(scope="session")
def rocksdb_metrics(tmp_path_factory):
    server = Server("--redis-port", "0", "--length-metrics", "jobs", "--archive", tmp_path_factory.mktemp("archive"))
    try:
        with RespConnection(server.start().redis_address) as redis:
            redis("PING")
        length = ("armazem_key_length", (("db", "0"), ("key", "jobs")))
        until(lambda: length in fetch_metrics(server.address).samples, 30, "the first measured length")
        yield used(server.address)
    finally:
        server.close()


@pytest.fixture(scope="session")
def secured_metrics(tmp_path_factory):
    """Of a server with keys and TLS."""
    folder = tmp_path_factory.mktemp("secured")
    certificate, keys = Certificate(folder).make(), folder / "keys.jsonl"
    subprocess.run([binary(), "keys", "create", "--keys", str(keys), "--allow", "admin"], check=True, capture_output=True, env=child_environment())
    server = Server(*certificate.options, "--keys", str(keys), "--admin-listen", "127.0.0.1:0")
    try:
        with TlsConnection(server.start().admin_address, certificate.context()) as connection:
            yield parse(connection.exchange(request_bytes("GET", "/metrics")).body.decode())
    finally:
        server.close()
