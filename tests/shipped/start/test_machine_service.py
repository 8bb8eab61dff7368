"""One part of a machine that is slow or fails does not stop the others. The servers here are stand-ins."""

import contextlib
import socket
import subprocess
import threading
from types import SimpleNamespace

import pytest

from cluster import StartFailed
from cluster.machines import machine, service
from support.wait import SCALE

SECONDS = 20 * SCALE


def test_the_service_goes_on_after_any_error(monkeypatch, capsys):
    errors = [KeyError("role"), ValueError("not JSON"), SystemExit()]

    def look_after(thoroughly):
        raise errors.pop(0)

    monkeypatch.setattr(service, "look_after", look_after)
    monkeypatch.setattr(service, "LOOK_SECONDS", 0)
    monkeypatch.setattr(service, "AFTER_A_JOB_SECONDS", 0)
    listener, other = socket.socketpair()
    with listener, other, pytest.raises(SystemExit):
        service.watch(listener)
    said = capsys.readouterr().out
    assert "KeyError: 'role'" in said and "ValueError: not JSON" in said


def test_an_api_that_ends_is_started_while_a_job_waits_for_a_server(monkeypatch):
    needs, jobs = iter([{"postgres-1"}, {"postgres-1"}, set()]), []

    @contextlib.contextmanager
    def job(words):
        jobs.append(set(words[2:]))
        with subprocess.Popen(["true"] if "api-1" in words else ["sleep", str(SECONDS)]) as process:
            yield process
            process.kill()

    installed = SimpleNamespace(in_need=lambda thoroughly: next(needs, {"api-1"}))
    monkeypatch.setattr(service.Machine, "installed", lambda data: installed)
    monkeypatch.setattr(service, "job", job)
    monkeypatch.setattr(service, "turn", lambda seconds: contextlib.nullcontext())
    monkeypatch.setattr(service, "LOOK_SECONDS", 0.01)
    assert service.look_after(False)
    assert jobs == [{"postgres-1"}, {"postgres-1", "api-1"}]


class SlowMachine(machine.Machine):
    """Its servers become healthy only after the start of its worker, which is the last step."""

    def __init__(self, folder, api_needs_servers):
        self.settings = SimpleNamespace(
            data=folder, make_directories=lambda: None, is_complete=lambda: True, renewal=lambda: None
        )
        self._lock_holder = None
        self.api_needs_servers = api_needs_servers
        self.last_step = threading.Event()
        self.started = []

    def select(self, names):
        return [SimpleNamespace(name=name) for name in names]

    def start(self, *names, notify):
        with self.locked():
            if "sql" in names:
                self.last_step.wait(SECONDS)
            if "api" in names and self.api_needs_servers and "sql" not in self.started:
                raise StartFailed([RuntimeError("not ready")])
            self.started += names
            if "worker" in names:
                self.last_step.set()


@pytest.mark.parametrize(
    "api_needs_servers, order", [(False, ["api", "worker", "sql"]), (True, ["worker", "sql", "api"])]
)
def test_a_machine_serves_before_its_standby_has_caught_up(tmp_path, monkeypatch, api_needs_servers, order):
    monkeypatch.setattr(machine, "HEAD_START_SECONDS", 0, raising=False)
    slow = SlowMachine(tmp_path, api_needs_servers)
    slow.bring_up({"sql", "api", "worker"}, print)
    assert slow.started == order
