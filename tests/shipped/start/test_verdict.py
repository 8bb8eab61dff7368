"""The last lines of a status, with stand-ins for the doctor. tests/cluster/servers/test_degraded.py has the real
one."""

import json
import shlex

import pytest

from cluster import redundancy

Capture = pytest.CaptureFixture[str]
HEALTHY = {"api-1": True, "api-2": True, "worker-1": True}


@pytest.fixture(autouse=True)
def no_time_to_settle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redundancy, "SETTLE_SECONDS", 0)


def says(status: str, code: int) -> str:
    finding = {"status": status, "tier": "store", "check": "standbys", "found": "the cause", "advice": "The remedy"}
    return f"echo {shlex.quote(json.dumps(finding))}; exit {code}"


def report(script: str, health: dict[str, bool], single_store: bool = False) -> int:
    return redundancy.report(lambda: redundancy.ask_doctor(["sh", "-c", script], single_store=single_store), health)


@pytest.mark.parametrize(
    ("script", "code", "line"),
    [
        (says("ok", 0), 0, "ok: store and queue survive the loss of one more node"),
        (says("warning", 3), 3, "degraded: store: the cause. The remedy."),
        (says("problem", 1), 3, "unknown: store: the cause. The remedy."),
        (says("note", 0), 0, "unknown: store: the cause. The remedy."),
    ],
)
def test_each_finding(capsys: Capture, script: str, code: int, line: str) -> None:
    assert report(script, HEALTHY) == code
    assert capsys.readouterr().out == line + "\n"


@pytest.mark.parametrize(
    "script",
    ["true", "echo broken >&2; exit 2", "echo '{'", "echo 7", "echo {}", says("ok", 134), says("note", 134)],
)
def test_a_doctor_without_a_whole_answer_is_not_ok(capsys: Capture, script: str) -> None:
    assert report(script, HEALTHY) == 3
    assert capsys.readouterr().out.startswith("unknown: doctor: it gave no answer: ")


def test_a_doctor_that_is_missing_or_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redundancy, "DOCTOR_SECONDS", 0.2)
    for program in ["/no/such/program"], ["sh", "-c", "exec sleep 60"]:
        assert [(risk.state, risk.is_by_design) for risk in redundancy.ask_doctor(program)] == [("unknown", False)]


def test_a_single_store_is_degraded_by_choice(capsys: Capture) -> None:
    assert report(says("note", 0), HEALTHY, single_store=True) == 0
    assert capsys.readouterr().out.startswith("degraded: store: it is a single server")


def test_the_last_api_is_no_spare(capsys: Capture) -> None:
    assert report(says("ok", 0), HEALTHY | {"api-2": False}) == 1
    assert capsys.readouterr().out == "degraded: api: 1 of 2 are healthy, so none is spare. Start api-2.\n"


def test_a_note_leaves_the_verdict_ok(capsys: Capture) -> None:
    note = redundancy.Risk("note", "postgres-2", "a backup runs", "", is_by_design=True)
    assert redundancy.report(lambda: [note], HEALTHY) == 0
    assert capsys.readouterr().out.startswith("note: postgres-2: a backup runs.\nok: ")
