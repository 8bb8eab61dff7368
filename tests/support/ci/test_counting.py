"""commands.sh with the real test runners: what fails once fails the run."""

import pytest

PYTEST = "pytests tests 1 -c /dev/null -p no:cacheprovider"
FAILS_ONCE = """
import pathlib

def test_race():
    first = not pathlib.Path("ran").exists()
    pathlib.Path("ran").touch()
    assert not first
"""


def ending_of(checkout, step):
    checkout.plan(api_step=step)
    outcome = checkout.run("./test.sh api")
    return outcome.code, outcome.lines[-1]


def test_a_python_test_that_fails_once(checkout):
    (checkout.folder / "test_race.py").write_text(FAILS_ONCE)
    assert ending_of(checkout, f"{PYTEST} test_race.py test_skips.py") == (1, "0 passed, 1 failed, 1 skipped")


def test_a_ctest_that_fails_once(checkout):
    tests = 'add_test(race sh -c "test -e ran || ! touch ran")\nadd_test(good true)\n'
    (checkout.folder / "CTestTestfile.cmake").write_text(tests)
    assert ending_of(checkout, "run race ctest ctest") == (1, "1 passed, 1 failed, 0 skipped")


@pytest.mark.parametrize("empty", ["run nothing ctest ctest", f"{PYTEST} -k absent test_skips.py"])
def test_a_runner_without_tests_fails(checkout, empty):
    assert ending_of(checkout, f"{empty}; run good program true") == (1, "1 passed, 1 failed, 0 skipped")


def test_outside_of_ci_and_all_a_command_may_skip_all_its_tests(checkout):
    assert ending_of(checkout, f"{PYTEST} test_skips.py") == (0, "0 passed, 0 failed, 1 skipped")
