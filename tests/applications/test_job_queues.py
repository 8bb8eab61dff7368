"""Job queues and other software that waits or subscribes, unchanged.

With two API processes, the producers use one and the workers the other. If ARMAZEM_REDIS_PEER names a program, such
as Valkey's, each check also runs on that: `-k peer`.
"""

import contextlib
import os
from collections.abc import Iterator

import pytest

import toolchains
from endpoint import Endpoint
from support import api_keys
from support.own_servers import own_database
from support.real_redis import real_redis
from support.server import Server

KEYLESS_PLACES = [
    pytest.param(place, marks=pytest.mark.repeats)
    for place in ("without-key", "two-apis", *(["peer"] if "ARMAZEM_REDIS_PEER" in os.environ else []))
]
BULLMQ = ["delays", "priorities", "retries", "flows", "events", "repeats", "stalled", "clean", "drain"]


@pytest.fixture(scope="module")
def two_apis(server) -> Iterator[list[Server]]:
    if not server.owned:
        pytest.skip("ARMAZEM_URL is set: this test needs its own API processes")
    with own_database() as database, contextlib.ExitStack() as stack:
        apis = [Server("--redis-port", "0", "--store", database.url) for _ in range(2)]
        yield [stack.enter_context(contextlib.closing(api)).start() for api in apis]


@pytest.fixture(scope="module")
def peer(tmp_path_factory):
    with real_redis(tmp_path_factory.mktemp("peer")) as running:
        yield running


@pytest.fixture(params=["with-key", *KEYLESS_PLACES])
def endpoint(request) -> Endpoint:
    if request.param == "with-key":
        guarded, password = request.getfixturevalue("guarded_server")
        return Endpoint(*guarded.redis_address, password)
    if request.param == "two-apis":
        first, second = request.getfixturevalue("two_apis")
        return Endpoint(*first.redis_address, worker_port=second.redis_address[1])
    return Endpoint(*request.getfixturevalue("peer" if request.param == "peer" else "server").redis_address)


def test_sidekiq(endpoint):
    endpoint.assert_passes(toolchains.sidekiq("checks.rb"), "sidekiq")


@pytest.mark.parametrize("check", BULLMQ)
def test_bullmq(endpoint, check):
    endpoint.assert_passes(toolchains.node_jobs("bullmq.mjs"), check)


def test_bull(endpoint):
    endpoint.assert_passes(toolchains.node_jobs("bull.mjs"), "bull")


@pytest.mark.parametrize("adapter", ["pubsub", "sharded", "streams"])
def test_socket_io(endpoint, adapter):
    endpoint.assert_passes(toolchains.node_jobs("socket-io.mjs"), adapter)


@pytest.mark.parametrize("library", ["celery", "rq", "dramatiq"])
def test_python(endpoint, library):
    endpoint.assert_passes(toolchains.python_jobs(f"{library}_check.py"), library)


@pytest.mark.parametrize("layer", ["core", "pubsub"])
def test_django_channels(endpoint, layer):
    endpoint.assert_passes(toolchains.python_jobs("channels_check.py"), layer)


def test_asynq(endpoint):
    endpoint.assert_passes(toolchains.asynq(), "asynq")


def test_laravel(endpoint):
    endpoint.assert_passes(toolchains.laravel(), "laravel")


def test_redisson(endpoint):
    endpoint.assert_passes(toolchains.java(), "redisson")


@pytest.mark.parametrize("endpoint", KEYLESS_PLACES, indirect=True)
def test_indexed_sessions_of_spring(endpoint):
    endpoint.assert_passes(toolchains.java(), "spring-indexed-session")


def test_indexed_sessions_of_spring_with_a_key(start_server, tmp_path):
    """Spring turns keyspace notifications on with CONFIG SET, which needs the permission `admin`."""
    keys = tmp_path / "keys.jsonl"
    password = api_keys.create(keys, "--allow", "read,write,delete,admin")
    guarded = start_server("--redis-port", "0", "--keys", keys)
    Endpoint(*guarded.redis_address, password).assert_passes(toolchains.java(), "spring-indexed-session")
