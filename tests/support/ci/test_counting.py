"""tests/support/stages.sh with the real test runners: what fails once fails the run."""

import pytest

FAILS_ONCE = """
import pathlib

def test_race():
    first = not pathlib.Path("ran").exists()
    pathlib.Path("ran").touch()
    assert not first
"""


def test_a_python_test_that_fails_once(run_stages, tmp_path):
    (tmp_path / "test_race.py").write_text(FAILS_ONCE)
    code, printed = run_stages('run race pytest "$PYTHON" -m pytest -q')
    assert (code, printed[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def test_a_ctest_that_fails_once(run_stages, tmp_path):
    (tmp_path / "CTestTestfile.cmake").write_text('add_test(race sh -c "test -e ran || ! touch ran")\n')
    code, printed = run_stages("run race ctest ctest")
    assert (code, printed[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def test_a_runner_without_tests_fails(run_stages):
    code, printed = run_stages("run good step true; run nothing ctest ctest")
    assert (code, printed[-1]) == (1, "1 passed, 1 failed, 0 skipped")


def test_a_stage_whose_tests_all_skip_is_named(run_stages, tmp_path):
    (tmp_path / "test_absent.py").write_text("import pytest\ndef test_absent(): pytest.skip('not here')\n")
    code, printed = run_stages('run good step true; run absent pytest "$PYTHON" -m pytest -q')
    assert (code, printed[-2:]) == (
        0,
        ["not tested, because all tests skipped: absent", "1 passed, 0 failed, 1 skipped"],
    )


@pytest.mark.parametrize("failure", ["step false", "ctest ctest"])
def test_ci_ends_at_the_first_failure(run_stages, failure):
    code, printed = run_stages(f"fail_fast=1; run before step true; run bad {failure}; run after step true")
    assert (code, printed[-2:]) == (1, ["failed in: bad", "1 passed, 1 failed, 0 skipped"])


def test_in_a_step_a_command_whose_tests_all_skip_fails(run_stages, tmp_path):
    (tmp_path / "test_absent.py").write_text("import pytest\ndef test_absent(): pytest.skip('not here')\n")
    code, printed = run_stages('fail_fast=1 must_test=1; run absent pytest "$PYTHON" -m pytest -q; run after step true')
    assert (code, printed[-2:]) == (1, ["failed in: absent", "0 passed, 1 failed, 1 skipped"])


def test_a_command_fails_at_the_limit(run_stages):
    code, printed = run_stages("limit=1; run slow step tail -f /dev/null")
    assert (code, printed[-2:]) == (1, ["failed in: slow", "0 passed, 1 failed, 0 skipped"])
