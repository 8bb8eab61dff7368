"""Waiting for Compose, with a program in its place that fails as Compose does."""

import os
import sys

import pytest

from containers import starting
from containers.diagnosis import StartFailed
from containers.layout import Choices, Deployment


class Composer:
    """Says `words` and fails, until it has been called `calls` times. Then the broker is healthy."""

    def __init__(self, folder, words, calls):
        self.calls, self.calls_wanted = folder / "calls", calls
        self.calls.touch()
        script = f'echo >>"$0"; [ $(wc -l <"$0") -ge {calls} ] || {{ echo "{words}" >&2; exit 1; }}'
        self.program = ["sh", "-c", script, self.calls]

    def environment(self):
        return os.environ

    def containers(self):
        health = "healthy" if self.calls.stat().st_size >= self.calls_wanted else "unhealthy"
        names = dict.fromkeys(("id", "name", "service"), "rabbitmq-1")
        return [{**names, "state": "running", "health": health, "exit": 0, "restarts": 0}]


@pytest.fixture
def bring_up(tmp_path, monkeypatch):
    monkeypatch.setattr("time.sleep", lambda seconds: os.sched_yield())
    deployment = Deployment(tmp_path, Choices())
    return lambda words, calls: starting.bring_up(deployment, Composer(tmp_path, words, calls), ["rabbitmq-1"], [])


def test_a_slow_broker_gets_the_whole_time_of_the_start(bring_up, tmp_path):
    bring_up("Container 1234 is unhealthy.", 20)
    assert (tmp_path / "calls").stat().st_size == 20


def test_the_broker_is_named_when_this_time_is_over(bring_up, monkeypatch):
    monkeypatch.setattr(starting, "START_SECONDS", 0)
    with pytest.raises(StartFailed, match="rabbitmq-1 is not healthy"):
        bring_up("Container 1234 is unhealthy.", sys.maxsize)


def test_other_errors_of_compose_are_shown_at_once(bring_up):
    with pytest.raises(StartFailed, match="Pool overlaps"):
        bring_up("Pool overlaps with other one on this address space", 2)
