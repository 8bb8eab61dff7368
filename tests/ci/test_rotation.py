"""rotation.sh gives each stage its turn, within the time that is left."""

import re
import subprocess

import pytest

from support.server import ROOT

# Stages spend their time by advancing the shell's clock.
STAGES = """
rotation=(a:10 b:30 c:10)
stage_a() { echo a; SECONDS=$((SECONDS + 600 * slowness)); }
stage_b() { echo b; SECONDS=$((SECONDS + 1800 * slowness)); }
stage_c() { echo c; SECONDS=$((SECONDS + 600 * slowness)); }
"""


def shell(lines):
    command = ["bash", "-euc", f". tests/ci/rotation.sh; {lines}"]
    return subprocess.check_output(command, cwd=ROOT, text=True, timeout=60)


@pytest.mark.parametrize(
    ("turn", "minutes", "slowness", "expected"),
    [(0, 55, 1, "abc"), (4, 55, 1, "bca"), (0, 35, 1, "ac"), (1, 35, 1, "b"), (0, 35, 3, "a"), (1, 5, 1, "")],
)
def test_stages_run_in_turn_while_they_fit(turn, minutes, slowness, expected):
    assert shell(f"{STAGES} slowness={slowness}; rotate {turn} {minutes}").split() == list(expected)


def test_only_the_first_stage_may_take_longer():
    assert shell(f"{STAGES} slowness=1; rotate 1 20").split() == ["b"]
    assert shell(f"{STAGES} slowness=1; rotate 0 5").split() == ["a"]


def test_a_slow_machine_does_not_run_into_the_limit():
    run = f"{STAGES} slowness=2; limit=$((87 * 60))"
    assert shell(f"{run}; SECONDS=$((30 * 60)); rotate 1 50").split() == ["c"]
    assert shell(f"{run}; SECONDS=$((20 * 60)); rotate 1 50").split() == ["b"]


def test_the_summary_names_what_did_not_run():
    assert shell(f'{STAGES} slowness=1; rotate 0 35; echo "$summary"').splitlines()[-2:] == [
        "stages that had their turn: a c",
        "not run, because 35 minutes are not enough: b",
    ]


def test_the_list_names_stages_that_exist():
    stages = re.findall(r"^stage_(\w+)\(\)", (ROOT / "test.sh").read_text(), re.MULTILINE)
    assert {"failover"} < set(shell('echo "${rotation[@]%:*}"').split()) < set(stages)
