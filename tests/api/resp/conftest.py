"""Fixtures of the tests of the Redis protocol. With ARMAZEM_URL and ARMAZEM_REDIS_URL they run on that cluster."""

import contextlib
import os
from urllib.parse import urlsplit

import pytest

from support.pubsub import Sides, own_sides
from support.real_redis import real_redis
from support.resp import RespConnection
from support.server import External, Server


@pytest.fixture(scope="module")
def server():
    """It has the default settings. The tests of a module share it, so each must use keys of its own."""
    if url := os.environ.get("ARMAZEM_URL"):
        if not os.environ.get("ARMAZEM_REDIS_URL"):
            pytest.skip("ARMAZEM_URL is set without ARMAZEM_REDIS_URL")
        redis_url = urlsplit(os.environ["ARMAZEM_REDIS_URL"])
        external = External(url)
        external.redis_address = (redis_url.hostname, redis_url.port)
        yield external
        return
    with contextlib.closing(Server("--redis-port", "0")) as own:
        yield own.start()


@pytest.fixture(scope="module")
def brief_server():
    """It stops scripts early, so that tests of endless ones are quick."""
    with contextlib.closing(Server("--redis-port", "0", "--script-time", "20ms")) as own:
        yield own.start()


@pytest.fixture(scope="module")
def own_pair():
    with own_sides() as sides:
        yield sides


@pytest.fixture(scope="module")
def real_peer(tmp_path_factory):
    with real_redis(tmp_path_factory.mktemp("redis")) as peer:
        yield peer


@pytest.fixture(scope="module", params=["armazem", "redis"])
def either(request):
    """The test runs on our servers, and on a real Redis, which so confirms what it expects."""
    if request.param == "armazem":
        return request.getfixturevalue("own_pair")
    peer = request.getfixturevalue("real_peer")
    return Sides(peer, peer)


@pytest.fixture
def connect_redis():
    """Connections to a server's Redis port, closed with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda server, wrap=None: stack.enter_context(RespConnection(server.redis_address, wrap))


@pytest.fixture
def redis(server, connect_redis):
    return connect_redis(server)


@pytest.fixture
def brief_redis(brief_server, connect_redis):
    return connect_redis(brief_server)
