"""steps.sh: what gives way when CI's time is over, and how `./test.sh all` continues."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

Run = Callable[[str], tuple[int, list[str]]]
ENDLESS = "import threading\ndef test_endless(): threading.Event().wait()\n"
GAVE_WAY = "gave way, because 1 minutes were over: "
STEPS = "one() { run one step test -e mended; }; two() { run two step true; }; "


def with_seconds_left(seconds: int, slow: str) -> str:
    steps = f"quick() {{ run quick step true; }}; slow() {{ {slow}; }}; late() {{ run late step false; }}"
    return f"{steps}; fail_fast=1 SECONDS={60 - seconds}; until_minute 1 quick slow late"


@pytest.mark.parametrize(
    "slow",
    [
        'run slow pytest "$PYTHON" -m pytest -q',
        "run slow step tail -f /dev/null; run next step false",
        "quietly build tail -f /dev/null; run next step false",
    ],
)
def test_steps_that_do_not_fit_are_named_and_fail_nothing(run_stages: Run, tmp_path: Path, slow: str) -> None:
    (tmp_path / "test_slow.py").write_text(ENDLESS)
    code, printed = run_stages(with_seconds_left(4, slow))
    assert (code, printed[-1]) == (0, "1 passed, 0 failed, 0 skipped")
    assert [line for line in printed if "gave way" in line] == [f"{GAVE_WAY}slow", f"{GAVE_WAY}late"]


@pytest.mark.parametrize("said", ["1 failed in 1.0s", "..F.s", "F/stages.sh: Killed", ".ETraceback"])
def test_a_failure_before_the_interruption_counts(run_stages: Run, said: str) -> None:
    runner = f"echo {said}; exec tail -f /dev/null"
    code, printed = run_stages(with_seconds_left(4, f"run slow pytest sh -c '{runner}'"))
    assert (code, printed[-2:]) == (1, ["failed in: slow", "1 passed, 1 failed, 0 skipped"])


def test_other_steps_fail_at_the_limit(run_stages: Run) -> None:
    code, printed = run_stages("limit=1; run slow step tail -f /dev/null")
    assert (code, printed[-1]) == (1, "0 passed, 1 failed, 0 skipped")


@pytest.fixture
def run_all(run_stages: Run, tmp_path: Path) -> Callable[[str], tuple[int, list[str]]]:
    """Returns the exit code, and the steps that ran."""
    (tmp_path / ".gitignore").write_text("build\nmended\n")
    commit = "git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm first"
    subprocess.run(commit, shell=True, cwd=tmp_path, check=True, timeout=60)

    def run(continues: str) -> tuple[int, list[str]]:
        plan = f"open_record build/passed '{continues}'; from_both_ends build/passed one two"
        code, printed = run_stages(f"{STEPS} {plan}")
        return code, sorted(line[3:] for line in printed if line in ("== one", "== two"))

    return run


def test_all_continues_with_what_has_not_passed(run_all: Run, tmp_path: Path) -> None:
    assert run_all("") == (1, ["one", "two"])
    assert run_all("yes") == (1, ["one"])
    (tmp_path / "mended").touch()
    assert run_all("yes") == (0, ["one"])
    assert run_all("yes") == (0, [])
    assert run_all("") == (0, ["one", "two"])


def test_a_step_from_each_end_runs_at_a_time(run_stages: Run) -> None:
    steps = """mkfifo pipe; front() { run front step timeout 60 cat pipe; }; middle() { run middle step true; }
        back() { run back step timeout 60 sh -c 'echo >pipe'; }"""
    code, printed = run_stages(f"{steps}; from_both_ends . front middle back")
    assert (code, printed[-1], printed.count("== middle")) == (0, "3 passed, 0 failed, 0 skipped", 1)


@pytest.mark.parametrize("ending", ["quietly build false", "kill -9 $BASHPID", "exit 3"])
def test_a_step_that_ends_early_fails_the_run_but_not_the_others(run_stages: Run, ending: str) -> None:
    code, printed = run_stages(f"{STEPS} early() {{ {ending}; }}; from_both_ends . early two")
    assert (code, printed[-2:]) == (1, ["failed in: early", "1 passed, 1 failed, 0 skipped"])


@pytest.mark.parametrize(("compiler", "expected"), [("true", 0), ("false", 1)])
def test_the_step_that_only_builds_passes_with_its_builds(run_stages: Run, compiler: str, expected: int) -> None:
    plan = f'. "$0/ci/plans.sh"; build() {{ quietly "$1" {compiler}; }}; from_both_ends . sanitizer_builds'
    assert run_stages(plan)[0] == expected


def test_ctrl_c_begins_no_further_step(run_stages: Run) -> None:
    steps = """mkfifo pipe; front() { echo >pipe; tail -f /dev/null; }; middle() { run middle step true; }
        back() { cat pipe; kill -INT 0; }"""
    _, printed = run_stages(f"trap 'exit 130' INT; {steps}; from_both_ends . front middle back")
    assert "== front has begun; its output goes to ./front/log" in printed
    assert "== middle" not in printed


def test_a_step_whose_tests_all_skip_has_not_passed(run_stages: Run) -> None:
    plan = f"{STEPS} idle() {{ run idle optional_step sh -c 'exit 77'; }}; from_both_ends . idle two"
    for _ in range(2):
        code, printed = run_stages(plan)
        assert "== idle" in printed
        assert printed[-2] == "not tested, because all tests skipped: idle"
        assert (code, printed[-1]) == (0, "1 passed, 0 failed, 1 skipped")


@pytest.mark.parametrize(
    "change",
    [
        "echo other >> .gitignore",
        "echo new > untracked",
        "git -c user.name=a -c user.email=a@example.org commit -qm second --allow-empty",
    ],
)
def test_other_sources_begin_anew(run_all: Run, tmp_path: Path, change: str) -> None:
    run_all("")
    subprocess.run(change, shell=True, cwd=tmp_path, check=True, timeout=60)
    assert run_all("yes") == (1, ["one", "two"])
