"""What fails `./test.sh ci` and `all`, what they remember, and what a release demands of them."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from support.ci.checkout import COMMIT, Checkout
from support.server import ROOT, binary
from support.wait import SCALE

GOOD = "run good program true"
UNTIL_MENDED = "run mended program test -e build/mended"
SKIPS = "pytests skips 1 -c /dev/null -p no:cacheprovider test_skips.py"
PASSED_COMMIT = "build/steps/passed-commit"
both_plans = pytest.mark.parametrize("plan", ["ci", "all"])


@both_plans
@pytest.mark.parametrize("skips", [SKIPS, "run skips program sh -c 'exit 77'", f"{GOOD}; {SKIPS}"])
def test_a_step_whose_tests_all_skip_fails(checkout: Checkout, plan: str, skips: str) -> None:
    checkout.plan(good=GOOD, skips=skips)
    for options in "", "--absent good":
        outcome = checkout.run(f"./test.sh {plan} {options}")
        assert (outcome.code, outcome.lines[-2]) == (1, "failed in: skips")
        assert "not tested, because all tests skipped: skips" in outcome.lines


@both_plans
def test_a_step_that_is_named_as_absent_may_skip_but_not_fail(checkout: Checkout, plan: str) -> None:
    checkout.plan(skips=SKIPS, bad=UNTIL_MENDED)
    command = f"./test.sh {plan} --absent skips --absent bad"
    assert checkout.run(command).code == 1
    checkout.shell("touch build/mended")
    outcome = checkout.run(command)
    assert outcome.code == 0
    assert outcome.lines[-2:] == ["not tested, because all tests skipped: skips", "1 passed, 0 failed, 1 skipped"]


@pytest.mark.parametrize(("words", "meant"), [("ci --absent imgae", "image"), ("ci imgae", "image"), ("aip", "api")])
def test_a_mistyped_step_is_refused(checkout: Checkout, words: str, meant: str) -> None:
    outcome = checkout.run(f"./test.sh {words}")
    assert outcome.code == 2 and f"Did you mean '{meant}'?" in outcome.lines[-1]


@pytest.mark.parametrize("folder", ["shipped/docker", "shipped/packages", "cluster/released"])
def test_no_test_of_a_folder_passes_without_its_tools(folder: str, tmp_path: Path) -> None:
    """One that did would let the step pass."""
    command = [sys.executable, "-B", "-m", "pytest", "-q", "-c", "tests/pytest.ini", f"tests/{folder}"]
    variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(tmp_path), "ARMAZEM_BIN": binary()}
    printed = subprocess.check_output(command, cwd=ROOT, env=variables, text=True, timeout=120 * SCALE)
    assert printed.splitlines()[-1].split()[1:3] == ["skipped", "in"], printed


def test_the_steps_of_all_run_every_file_of_tests() -> None:
    """The steps run with commands that only print what pytest would get."""
    script = """. tests/support/ci/steps.sh; ARMAZEM_TEST_SEED=1 notes=$(mktemp -d) python=(true)
        trap 'rm -r "$notes"' EXIT; touch "$notes/servers"
        for name in run script build build_release packages need_packages ctests is_among start_cluster stop_cluster
        do eval "$name() { [ $name != is_among ]; }"; done
        pytests() { echo "${@:3}"; }; on_the_cluster() { echo "${@:2}"; }
        for step in "${steps_of_all[@]}"; do ("step_${step/\\//_}") || exit; done
        for step in "${steps_of_ci[@]}"; do ("step_$step") | sed 's/^/only-in-ci /' || exit; done"""
    printed = subprocess.check_output(["bash", "-o", "pipefail", "-c", script], cwd=ROOT, text=True, timeout=60)

    def files_of(words: list[str]) -> set[Path]:
        paths = [ROOT / word.partition("::")[0] for word in words if word.startswith("tests/")]
        assert [path for path in paths if not path.exists()] == []
        return {file for path in paths for file in (path.rglob("test_*.py") if path.is_dir() else [path])}

    covered = set()
    for words in map(str.split, printed.splitlines()):
        files = files_of(words) - files_of([word.removeprefix("--ignore=") for word in words if word[0] == "-"])
        covered |= set() if words[0] == "only-in-ci" else files
    assert {file for file in files_of(["tests/"]) - covered if "node_modules" not in file.parts} == set()


@pytest.mark.parametrize("failure", ["run bad program false", "run bad program sh -c 'exit 77'"])
def test_ci_ends_at_the_first_failure_and_says_how_to_continue(checkout: Checkout, failure: str) -> None:
    checkout.plan(first=GOOD, bad=failure, last=GOOD)
    outcome = checkout.run("./test.sh ci")
    assert (outcome.code, outcome.begun) == (1, ["first", "bad"])
    assert "To continue: ./test.sh ci bad last" in outcome.lines
    outcome = checkout.run("./test.sh ci last")
    assert (outcome.code, outcome.begun) == (0, ["last"])
    outcome = checkout.run("./test.sh ci --keep-going")
    assert (outcome.code, outcome.begun) == (1, ["first", "bad", "last"])


def test_ci_leaves_the_slow_tests_to_all(checkout: Checkout) -> None:
    tests = "import pytest\ndef test_quick(): pass\n@pytest.mark.slow\ndef test_slow(): pass\n"
    (checkout.folder / "test_two.py").write_text(tests)
    checkout.plan(two=SKIPS.replace("skips", "two"))
    assert [checkout.run(f"./test.sh {plan}").lines[-1][:8] for plan in ("ci", "all")] == ["1 passed", "2 passed"]


@pytest.mark.parametrize("ending", ["run build build false; run more program true", "kill -9 $BASHPID", "exit 3", ":"])
def test_a_step_that_ends_early_fails_all_but_not_the_other_steps(checkout: Checkout, ending: str) -> None:
    checkout.plan(early=ending, later=GOOD)
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.lines[-2:]) == (1, ["failed in: early", "1 passed, 1 failed, 0 skipped"])


def test_ctrl_c_begins_no_further_step_and_all_continues_there(checkout: Checkout) -> None:
    checkout.plan(first=GOOD, second=f"[ -e build/mended ] || kill -INT 0; {GOOD}", third=GOOD)
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.begun) == (130, ["first", "second"])
    checkout.shell("touch build/mended")
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.begun) == (0, ["second", "third"])


def test_all_continues_with_what_has_not_passed(checkout: Checkout) -> None:
    def run() -> tuple[int, list[str]]:
        outcome = checkout.run("./test.sh all >all.log")
        return outcome.code, outcome.begun

    checkout.plan(bad=UNTIL_MENDED, good=GOOD)
    assert [run(), run()] == [(1, ["bad", "good"]), (1, ["bad"])]
    checkout.shell("touch build/mended")
    assert [run(), run()] == [(0, ["bad"]), (0, [])]


def test_steps_that_ran_singly_count_for_a_release_until_one_fails(checkout: Checkout) -> None:
    checkout.plan(api_one=GOOD, api_two=GOOD, store_three=UNTIL_MENDED)
    checkout.shell("touch build/mended")
    assert checkout.run("./test.sh tests/api/").begun == ["api_one", "api_two"]
    assert not (checkout.folder / PASSED_COMMIT).exists()
    assert checkout.run("./test.sh store/three; ./test.sh all").begun == ["store_three"]
    assert (checkout.folder / PASSED_COMMIT).exists()
    assert checkout.run("rm build/mended; ./test.sh store").code == 1
    assert not (checkout.folder / PASSED_COMMIT).exists()


def test_an_absent_step_has_not_passed(checkout: Checkout) -> None:
    checkout.plan(api_good=GOOD, api_skips=SKIPS)
    assert checkout.run("./test.sh api && ./test.sh all --absent api/skips").code == 0
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.begun) == (1, ["api_skips"])


@pytest.mark.parametrize("change", ["echo other >> .gitignore", "echo new > untracked", COMMIT])
def test_other_sources_begin_anew(checkout: Checkout, change: str) -> None:
    checkout.plan(good=GOOD)
    checkout.run("./test.sh all")
    checkout.shell(change)
    assert checkout.run("./test.sh all").begun == ["good"]


@pytest.mark.parametrize(
    ("before", "during"), [("touch new", ":"), ("touch new", "rm new"), (":", "touch new"), (":", COMMIT)]
)
def test_sources_that_differ_from_the_commit_allow_no_release(checkout: Checkout, before: str, during: str) -> None:
    checkout.plan(good=f"{during}; {GOOD}")
    checkout.shell(f"git config status.showUntrackedFiles no; {before}")
    outcome = checkout.run("./test.sh all")
    assert outcome.code == 0 and any(line.startswith("No release") for line in outcome.lines)
    assert not (checkout.folder / PASSED_COMMIT).exists()


@pytest.mark.parametrize("signal", ["INT", "HUP"])
def test_ctrl_c_and_a_closed_terminal_end_the_command_that_ci_runs(checkout: Checkout, signal: str) -> None:
    (checkout.folder / "waits.sh").write_text(f"""
        exec 8>build/held; flock 8
        # A timeout passes a signal on only once it waits for its child.
        for pid in $PPID $(awk '/^PPid/ {{ print $2 }}' /proc/$PPID/status); do
          until grep -q '^State:.S' /proc/$pid/status; do :; done
        done
        kill -{signal} -$1; sleep 90; touch build/went-on
    """)
    checkout.plan(waits="run waits program sh waits.sh $$")
    assert checkout.run("exec ./test.sh ci").code in (130, -1)
    checkout.shell("flock -w 30 build/held true && test ! -e build/went-on")


def test_the_commit_decides_the_seed(checkout: Checkout) -> None:
    checkout.plan(bad="echo $ARMAZEM_TEST_SEED >>build/seeds; run bad program false")
    checkout.run(f"./test.sh all; ./test.sh ci; {COMMIT}; ./test.sh all")
    first, second, other = (checkout.folder / "build/seeds").read_text().split()
    assert first == second != other


@both_plans
def test_a_step_that_hangs_fails(checkout: Checkout, plan: str) -> None:
    checkout.shell("echo minutes_max=0 >>tests/support/ci/steps.sh")
    checkout.plan(hangs=f"run hangs program tail -f /dev/null; {GOOD}")
    outcome = checkout.run(f"./test.sh {plan}")
    assert (outcome.code, outcome.lines[-2:]) == (1, ["failed in: hangs", "0 passed, 1 failed, 0 skipped"])


@both_plans
def test_a_process_that_a_step_leaves_holds_up_no_run(checkout: Checkout, plan: str) -> None:
    checkout.plan(leaks=f"run leaks program sh -c 'tail -f --pid={os.getpid()} /dev/null & echo $! >>build/left'")
    assert checkout.run(f"./test.sh {plan} && ./test.sh {plan} && kill $(cat build/left)").code == 0


def test_a_release_builds_and_tags_the_tested_commit_whatever_changes_meanwhile(checkout: Checkout) -> None:
    (checkout.folder / "CMakeLists.txt").write_text("project(armazem VERSION 1.2.3)\n")
    (checkout.folder / "CHANGELOG.md").write_text("## [1.2.3] - 2024-01-01\n")
    checkout.program("docker", "true")
    checkout.shell("git config user.name a; git config user.email a@example.org; echo tested >source")
    checkout.shell("for name in sbom portable_archive; do cp build/programs/docker scripts/$name.py; done")
    checkout.plan(good=GOOD)
    assert checkout.run("./test.sh all").code == 0
    checkout.program("cmake", f"mkdir -p build/package; cd {checkout.folder}; echo other >source; {COMMIT}")
    checkout.program("cpack", 'cp ../../source "$2"')
    assert "Created the tag v1.2.3" in checkout.run("scripts/release.sh").lines[-1]
    assert checkout.run("git show v1.2.3:source; cat build/release/1.2.3/source").lines == ["tested", "tested"]


def test_a_release_needs_all_steps_on_its_commit_and_docker(checkout: Checkout) -> None:
    def objection() -> str:
        outcome = checkout.run("scripts/release.sh")
        assert outcome.code == 1
        return outcome.lines[-1]

    (checkout.folder / "CMakeLists.txt").write_text("project(armazem VERSION 1.2.3)\n")
    (checkout.folder / "CHANGELOG.md").write_text("## [1.2.3] - 2024-01-01\n")
    checkout.program("docker", "false")
    checkout.plan(good=GOOD, optional="run optional program sh -c 'test -e build/mended || exit 77'")
    assert "all has not passed" in objection()
    assert checkout.run("./test.sh all --absent optional").code == 0
    assert "all has not passed" in objection()
    checkout.shell("touch build/mended")
    assert checkout.run("./test.sh all").code == 0
    assert "Docker is not running" in objection()
    checkout.shell(COMMIT)
    assert "all has not passed" in objection()
