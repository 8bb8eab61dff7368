"""What a new cluster gets without a setting."""

from pathlib import Path

import pytest

from cluster import memory
from cluster.front import Front
from containers.layout import Deployment


@pytest.mark.parametrize(
    ("gibibytes", "nodes", "buffers"), [(2, 3, "128MB"), (4, 1, "512MB"), (24, 3, "1024MB"), (512, 1, "16384MB")]
)
def test_the_buffers_follow_the_memory(gibibytes: int, nodes: int, buffers: str) -> None:
    assert memory.shared_buffers(gibibytes << 30, nodes) == buffers


@pytest.mark.parametrize(
    ("values", "read", "write"),
    [
        ({"store-timeout": "auto"}, "32", "40"),
        ({"store-timeout": "1m10s"}, "92", "220"),
        ({"queue-wait": "45000ms"}, "32", "160"),
        ({"failover-wait": "1m"}, "32", "91"),
    ],
)
def test_nginx_waits_longer_than_the_api(values: dict[str, str], read: str, write: str) -> None:
    found = Front(values).nginx_values("front.pem", files_max=1024)
    assert (found["READ_SECONDS"], found["WRITE_SECONDS"]) == (read, write)


def test_containers_get_the_tested_store_and_keep_the_one_that_they_have(tmp_path: Path) -> None:
    assert Deployment.make(tmp_path / "new").choices.store == "patroni"
    Deployment.make(tmp_path / "existing", store="cockroach").save()
    assert Deployment.make(tmp_path / "existing").choices.store == "cockroach"
