"""Prefect's consumers of events, unchanged. Only their times for trimming are shorter."""

from pathlib import Path

import pytest

import toolchains
from endpoint import Endpoint
from support.wait import SCALE


@pytest.mark.slow
def test_a_restart_after_a_quiet_time_loses_no_event(
    endpoint: Endpoint, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    settings = {
        "DO_NOT_TRACK": "1",
        "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
        "PREFECT_HOME": str(tmp_path),
        "PREFECT_REDIS_MESSAGING_URL": endpoint.url,
        "PREFECT_REDIS_MESSAGING_CONSUMER_TRIM_IDLE_THRESHOLD": str(round(10 * SCALE)),
    }
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    endpoint.assert_passes(toolchains.prefect(), "restart")
