"""What a new cluster gets without a setting."""

from pathlib import Path

import pytest

from cluster import memory
from cluster.front import Front
from cluster.settings import Settings
from containers.layout import Deployment

HAND_OVER = "redis-proxy-hand-over"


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


@pytest.mark.parametrize("kind", [Settings, Deployment])
def test_the_hand_over_needs_its_setting(kind: type[Settings], tmp_path: Path) -> None:
    """It ends the connection of a client that pauses, which programs for 0.4.0 may do."""
    data, config = tmp_path / "data", tmp_path / "cluster.toml"
    assert HAND_OVER not in kind.make(data, redis_port=6379).choices.values
    config.write_text(f"{HAND_OVER} = true")
    assert HAND_OVER in kind.make(data, redis_port=6379, options={"config": str(config)}).choices.values
