"""What a new cluster gets without a setting."""

import re
from pathlib import Path

import pytest

from cluster import memory, redundancy
from cluster.front import Front
from cluster.settings import ROOT, Settings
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


@pytest.mark.parametrize(
    ("port", "values", "warns"), [(0, {}, False), (6379, {}, True), (6379, {HAND_OVER: "true"}, False)]
)
def test_the_status_warns_of_blocking_pops(port: int, values: dict[str, str], warns: bool) -> None:
    risks = redundancy.of_redis_port(port, values)
    assert [HAND_OVER in str(risk) for risk in risks] == [True] * warns
    assert not redundancy.is_failure(risks)


def test_each_example_with_a_redis_port_has_the_hand_over() -> None:
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    blocks = [block for page in pages for block in page.read_text().split("```")[1::2]]
    opening = [
        one for one in blocks if re.search(r"--(cluster|docker) .*--redis-port|(?s:\[settings].*redis-port)", one)
    ]
    assert opening and all(f"{HAND_OVER} = true" in block for block in opening)
