"""If the management API shows a broker's queues as offline, rabbitmqctl decides whether the broker is healthy."""

import subprocess

import pytest

from cluster import Cluster


@pytest.fixture
def node(scratch, monkeypatch):
    made = Cluster.make(scratch / "data", free_ports=True).components["rabbitmq-1"]
    answers = {
        "/nodes?columns=name,running": [{"name": made.node, "running": True}],
        "/queues/armazem?columns=name,members,online": [
            {"name": "store-events.0", "members": [made.node], "online": []}
        ],
    }
    monkeypatch.setattr(made, "answers", lambda: None)
    monkeypatch.setattr(made, "api", lambda method, path: answers[path])
    return made


def test_a_running_log_overrules_the_old_figures(node, monkeypatch):
    monkeypatch.setattr(node, "control", lambda *words: "<11.560.0>\n")
    assert node.problem() is None


def test_a_missing_log_is_a_problem(node, monkeypatch):
    monkeypatch.setattr(node, "control", lambda *words: "undefined\n")
    assert "is not running" in node.problem()


@pytest.mark.parametrize(
    "failure", [subprocess.TimeoutExpired("rabbitmqctl", 60), RuntimeError("rabbitmqctl: nodedown")]
)
def test_a_check_that_fails_is_a_problem(node, monkeypatch, failure):
    def control(*words):
        raise failure

    monkeypatch.setattr(node, "control", control)
    assert "rabbitmqctl" in (node.problem() or "")
