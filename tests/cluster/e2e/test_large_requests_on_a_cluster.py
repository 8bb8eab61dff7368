"""Large requests through NGINX, with the default limits, cost other clients no request."""

import contextlib
import http.client
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.client import Client
from support.cluster_view import ClusterView
from support.refused_uploads import send_refused_uploads
from support.steady_client import steadily

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("another_client")]


@pytest.fixture
def another_client(cluster: ClusterView) -> Iterator[None]:
    """Its writes have a condition, so they take the same way to the store as large ones."""

    def step(number: int) -> None:
        assert client.put("beside-large", b"%d" % number, {"If-Match": "*"}).status == 200
        assert client.get("beside-large", {"Cache-Control": "no-cache"}, "?raw").body == b"%d" % number

    log = cluster.cluster.components["nginx"].daemon.log
    logged = log.stat().st_size
    with contextlib.closing(Client(cluster.front())) as client:
        assert client.put("beside-large", b"", {"Prefer": "wait=30"}).status in (200, 201)
        with steadily(step) as seconds:
            yield
    print(f"the other client wrote and read {len(seconds)} times, within {max(seconds):.2f} s each")
    assert b"temporarily disabled" not in log.read_bytes()[logged:]


@pytest.mark.parametrize(("count", "mebibytes"), [(100, 20), (4, 200)])
def test_refused_uploads_get_their_own_status(cluster: ClusterView, count: int, mebibytes: int) -> None:
    send_refused_uploads(cluster.front(), count, mebibytes << 20)


def test_eight_clients_write_and_read_the_largest_value(cluster: ClusterView) -> None:
    value = random.randbytes(64 << 20)

    def ask(method: str, number: int) -> tuple[int, bool]:
        with contextlib.closing(http.client.HTTPConnection(*cluster.front(), timeout=400)) as connection:
            target = f"/store/largest-{number}{'?raw' * (method == 'GET')}"
            headers = {"Prefer": "wait=30"} if method == "DELETE" else {}
            connection.request(method, target, value if method == "PUT" else None, headers)
            answer = connection.getresponse()
            return answer.status, answer.read() == value

    with ThreadPoolExecutor(8) as pool:
        for method, expected in ("PUT", (201, False)), ("GET", (200, True)), ("DELETE", (204, False)):
            assert list(pool.map(ask, [method] * 8, range(8))) == [expected] * 8, method
