"""A Redis that is no cluster cannot be the cache. The server works without it, and its log says why."""

import subprocess

import pytest

from cluster import Cluster
from cluster.component import program
from cluster.ports import pick_base
from support.metrics import fetch_metrics
from support.server import run_to_exit
from support.wait import until

REPLY = "cluster support disabled"


@pytest.fixture
def plain_redis(tmp_path):
    port = pick_base()
    options = ["--bind", "127.0.0.1", "--port", str(port), "--save", "", "--maxmemory", "16mb"]
    with subprocess.Popen([program("redis-server", package="redis-server"), *options], cwd=tmp_path) as process:
        yield f"127.0.0.1:{port}"
        process.kill()


@pytest.fixture
def store(scratch):
    cluster = Cluster.make(scratch / "data", free_ports=True, sql="single")
    try:
        cluster.start("sql")
        url = cluster.tiers["sql"].url()
        assert run_to_exit("migrate", "--store", url, seconds=120)[0] == 0
        yield url
    finally:
        cluster.stop()


def test_the_reply_is_logged_once(plain_redis, store, start_server):
    server = start_server("--store", store, "--cache", f"redis://{plain_redis}")

    def refreshes():
        return fetch_metrics(server.address).value("armazem_redis_refreshes_total", result="failed")

    until(lambda: REPLY in server.log(), 30, "the reply in the log")
    before = refreshes()
    until(lambda: refreshes() >= before + 3, 120, "three more refreshes", every=0.2)
    [line] = [line for line in server.log().splitlines() if REPLY in line]
    assert plain_redis in line and "Redis Cluster" in line
