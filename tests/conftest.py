"""Fixtures of the black-box suite: one server per module for independent tests, or a test's own ones."""
import contextlib
import fcntl
import os
import random
import uuid

import pytest

from support.checks import value_max_of
from support.client import Client
from support.fake_upstream import FakeUpstream
from support.http_raw import RawConnection
from support.server import External, Server

URL = os.environ.get("ARMAZEM_URL")
VIA_PROXY = bool(URL) and os.environ.get("ARMAZEM_URL_VIA_PROXY") == "1"
SEED = int(os.environ.get("ARMAZEM_TEST_SEED", random.SystemRandom().randrange(2**32)))
os.environ["ARMAZEM_TEST_SEED"] = str(SEED)  # the same for all processes of a run (pytest -n)
# They begin first, so that none is left alone at the end when files run side by side.
LONG_FILES = {"test_console.py", "test_console_cluster.py", "test_browser.py", "test_fairness.py", "test_transfer.py", "test_watch.py",
              "test_import_formats.py", "test_large_collections.py", "test_lock.py", "test_import_redis.py", "test_differential.py",
              "test_differential_streams.py", "test_hand_over.py", "test_rights.py", "test_tls.py", "test_upgrade.py",
              "test_standby_backup.py", "test_long_absence_sql.py", "test_life_of_a_cluster.py"}
NEEDS_PROCESS = "ARMAZEM_URL is set: this test must own the server process"
NOT_VIA_PROXY = {"edge": "a proxy's parser would answer, not the server's"}


def pytest_report_header():
    return f"armazem: {URL or 'own servers'}; seed {SEED} (repeat with ARMAZEM_TEST_SEED={SEED})"


def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: item.path.name not in LONG_FILES)
    if VIA_PROXY:
        for item in items:
            for mark, reason in NOT_VIA_PROXY.items():
                if item.get_closest_marker(mark):
                    item.add_marker(pytest.mark.skip(reason=f"ARMAZEM_URL_VIA_PROXY=1: {reason}"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """A failure shows the end of the log of every server the test used."""
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        for name, value in getattr(item, "funcargs", {}).items():
            for server in getattr(value, "servers", [value]):
                if isinstance(server, Server):
                    report.sections.append((f"log of {name}", server.log_tail()))


@pytest.fixture(scope="module")
def server():
    """It has the default settings. The tests of a module share it, so each must use keys of its own."""
    if URL:
        yield External(URL)
        return
    running = Server()
    try:
        yield running.start()
    finally:
        running.close()


@pytest.fixture(scope="module")
def value_max(server):
    return value_max_of(server)


@pytest.fixture(scope="module")
def small_server():
    """Its values have at most 1 MiB. It is for the tests of this limit that would take too long with the default."""
    if URL:
        pytest.skip("ARMAZEM_URL is set: this test needs a server with --value-max 1MiB")
    with contextlib.closing(Server("--value-max", "1MiB")) as running:
        yield running.start()


@pytest.fixture(scope="module")
def queue(server):
    """Whether the server has one for its writes, as its readiness says; without one no write is answered with 202."""
    client = Client(server.address)
    try:
        checks = client.request("GET", "/health/ready?verbose").json()["checks"]
    finally:
        client.close()
    return any(check["name"] == "queue" for check in checks)


@pytest.fixture(scope="module")
def own_server(server):
    """The module's server where the test needs one that nobody else speaks to."""
    if not server.owned:
        pytest.skip(NEEDS_PROCESS)
    return server


class Starter:
    """Called with extra arguments it starts a server of this test alone."""

    def __init__(self, stack):
        self.stack = stack
        self.servers = []

    def __call__(self, *args, **options):
        server = Server(*args, **options)
        self.servers.append(server)
        self.stack.callback(server.close)
        return server.start()


@pytest.fixture
def start_server():
    if URL:
        pytest.skip(NEEDS_PROCESS)
    with contextlib.ExitStack() as stack:  # closes every one of them, even when closing one fails
        yield Starter(stack)


@pytest.fixture
def owns_process():
    """For tests that start the binary themselves."""
    if URL:
        pytest.skip(NEEDS_PROCESS)


@pytest.fixture
def make_client():
    """Clients for servers of the test's own, closed with the test."""
    clients = []

    def make(server):
        clients.append(Client(server.address))
        return clients[-1]

    yield make
    for client in clients:
        client.close()


@pytest.fixture
def client(server, make_client):
    return make_client(server)


@pytest.fixture
def small_client(small_server, make_client):
    return make_client(small_server)


@pytest.fixture
def connect():
    """Raw connections, closed with the test."""
    connections = []

    def make(server):
        connections.append(RawConnection(server.address))
        return connections[-1]

    yield make
    for connection in connections:
        connection.close()


@pytest.fixture
def fake_server():
    """fake_server(bytes): answers every request with them, or with what a function makes of it; None closes the connection, b""
    says nothing."""
    running = []

    def go(answer):
        fake = FakeUpstream(answer if callable(answer) else lambda request: answer)
        fake.address = ("127.0.0.1", fake.port)
        running.append(fake)
        return fake

    yield go
    for fake in running:
        fake.close()


@pytest.fixture
def only_writer(tmp_path_factory):
    """No other test with this fixture runs meanwhile in the processes of pytest -n: for keys that several tests write, because
    they cannot have a name of their own."""
    with open(tmp_path_factory.getbasetemp().parent / "only_writer", "w") as shared:
        fcntl.flock(shared, fcntl.LOCK_EX)
        yield


@pytest.fixture
def key():
    return f"t-{uuid.uuid4().hex}"


@pytest.fixture
def seeded():
    """Randomness that can be repeated; the seed stands in the header and in every failure."""
    print(f"seed {SEED}")
    return random.Random(SEED)
