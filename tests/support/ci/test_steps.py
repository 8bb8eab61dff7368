"""What fails `./test.sh ci` and `all`, how `all` schedules and continues, and what a release demands of it."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.ci.checkout import COMMIT, Checkout
from support.server import ROOT, binary
from support.wait import SCALE

GOOD = "run good step true"
UNTIL_MENDED = "run mended step test -e build/mended"
SKIPS = "pytests skips release -c /dev/null -p no:cacheprovider test_skips.py"
both_plans = pytest.mark.parametrize("plan", ["ci", "all"])


@pytest.fixture
def checkout(tmp_path: Path) -> Checkout:
    (tmp_path / "test_skips.py").write_text("import pytest\ndef test_it(): pytest.skip('not here')\n")
    return Checkout(tmp_path)


@both_plans
@pytest.mark.parametrize("skips", [SKIPS, "run skips optional_step sh -c 'exit 77'", f"{GOOD}; {SKIPS}"])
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


@pytest.mark.parametrize("words", ["ci --absent", "all --absent", "step"])
def test_a_mistyped_step_is_refused(checkout: Checkout, words: str) -> None:
    outcome = checkout.run(f"./test.sh {words} qiuck")
    assert outcome.code == 2 and "Did you mean 'quick'?" in outcome.lines[-1]


@pytest.mark.parametrize("folder", ["docker", "shipped", "released", "distributions"])
def test_no_test_of_a_folder_passes_without_its_tools(folder: str, tmp_path: Path) -> None:
    """One that did would let the step pass."""
    command = [sys.executable, "-B", "-m", "pytest", "-q", "-c", "tests/pytest.ini", f"tests/{folder}"]
    variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(tmp_path), "ARMAZEM_BIN": binary()}
    printed = subprocess.check_output(command, cwd=ROOT, env=variables, text=True, timeout=120 * SCALE)
    assert printed.splitlines()[-1].split()[1:3] == ["skipped", "in"], printed


def test_every_step_of_the_plans_exists(checkout: Checkout) -> None:
    steps = {word for line in checkout.run("./test.sh step").lines for word in line.split()[1:]}
    functions = (ROOT / "test.sh").read_text() + (ROOT / "tests/support/ci/plans.sh").read_text()
    assert len(steps) > 20
    assert [step for step in steps if not any(f"\n{kind}_{step}()" in functions for kind in ("step", "stage"))] == []


def test_ci_runs_every_step_whatever_its_minutes_are(checkout: Checkout) -> None:
    checkout.plan(first=f"SECONDS=$((80 * 60)); {GOOD}", second=GOOD)
    outcome = checkout.run("ARMAZEM_CI_MINUTES=1 ./test.sh ci")
    assert (outcome.code, outcome.begun) == (0, ["first", "second"])


@pytest.mark.parametrize("failure", ["run bad step false", "count bad /dev/null optional_step 77"])
def test_ci_ends_at_the_first_failure(checkout: Checkout, failure: str) -> None:
    checkout.plan(first=GOOD, bad=failure, last=GOOD)
    outcome = checkout.run("./test.sh ci")
    assert (outcome.code, outcome.begun) == (1, ["first", "bad"])


@pytest.mark.parametrize("ending", ["quietly build false", "kill -9 $$", "exit 3"])
def test_a_step_that_ends_early_fails_all_but_not_the_other_steps(checkout: Checkout, ending: str) -> None:
    checkout.plan(whole="early", early=ending, later=GOOD)
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.lines[-2:]) == (1, ["failed in: early", "1 passed, 1 failed, 0 skipped"])


def meeting(pipe: str) -> tuple[str, str]:
    """Each of these two commands ends only while the other one runs."""
    return f"run reads step timeout 60 cat build/{pipe}", f"run writes step timeout 60 sh -c 'echo >build/{pipe}'"


def test_two_steps_and_an_idle_one_run_at_a_time(checkout: Checkout) -> None:
    checkout.shell("mkfifo build/first build/second")
    (first, meets_first), (second, meets_second) = meeting("first"), meeting("second")
    checkout.plan(
        idle="last",
        one=f"{first}; touch build/ended",
        two=f"{second}; touch build/ended",
        three="run later step test -e build/ended",
        last=f"run nice step test $(nice) = 19; {meets_first}; {meets_second}",
    )
    assert checkout.run("./test.sh all").code == 0


def test_only_an_idle_step_runs_beside_one_that_needs_the_machine(checkout: Checkout) -> None:
    checkout.shell("mkfifo build/pipe")
    reads, writes = meeting("pipe")
    checkout.plan(
        whole="large",
        idle="beside",
        small="run later step test -e build/ended",
        large=f"{reads}; touch build/ended",
        beside=writes,
    )
    assert checkout.run("./test.sh all").code == 0


def test_the_sanitizers_wait_for_their_builds(checkout: Checkout) -> None:
    built = "run built step test -e build/built"
    checkout.plan(idle="sanitizer_builds", asan=built, tsan=built, sanitizer_builds=f"{GOOD}; touch build/built")
    assert checkout.run("./test.sh all").code == 0


@pytest.mark.parametrize(("compiler", "code"), [("true", 0), ("false", 1)])
def test_the_step_that_only_builds_passes_with_its_builds(checkout: Checkout, compiler: str, code: int) -> None:
    checkout.program("cmake", compiler)
    assert checkout.run("./test.sh step sanitizer_builds").code == code


def test_ctrl_c_begins_no_further_step_and_all_continues_there(checkout: Checkout) -> None:
    interrupts = f"[ -e build/mended ] || kill -INT 0; {GOOD}"
    checkout.plan(whole="first second third", first=GOOD, second=interrupts, third=GOOD)
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.begun) == (130, ["first", "second"])
    checkout.shell("touch build/mended")
    outcome = checkout.run("./test.sh all --continue")
    assert (outcome.code, outcome.begun) == (0, ["second", "third"])


def test_all_continues_with_what_has_not_passed(checkout: Checkout) -> None:
    def run(options: str) -> tuple[int, list[str]]:
        outcome = checkout.run(f"./test.sh all {options}")
        return outcome.code, sorted(outcome.begun)

    checkout.plan(bad=UNTIL_MENDED, good=GOOD)
    assert run("") == (1, ["bad", "good"])
    assert run("--continue") == (1, ["bad"])
    checkout.shell("touch build/mended")
    assert run("--continue") == (0, ["bad"])
    assert run("--continue") == (0, [])
    assert run("") == (0, ["bad", "good"])


def test_an_absent_step_has_not_passed(checkout: Checkout) -> None:
    checkout.plan(good=GOOD, skips=SKIPS)
    assert checkout.run("./test.sh all --absent skips").code == 0
    outcome = checkout.run("./test.sh all --continue")
    assert (outcome.code, outcome.begun) == (1, ["skips"])


@pytest.mark.parametrize("change", ["echo other >> .gitignore", "echo new > untracked", COMMIT])
def test_other_sources_begin_anew(checkout: Checkout, change: str) -> None:
    checkout.plan(good=GOOD)
    checkout.run("./test.sh all")
    checkout.shell(change)
    assert checkout.run("./test.sh all --continue").begun == ["good"]


@pytest.mark.parametrize("when", ["step", "build"])
@pytest.mark.parametrize("change", ["touch mended", f"touch mended; {COMMIT}", "echo mended >>source"])
def test_a_change_during_the_run_has_no_effect_on_it(checkout: Checkout, when: str, change: str) -> None:
    change = f"(cd {checkout.folder}; {change})"
    checkout.shell("touch source")
    checkout.program("cmake", change if when == "build" else "true")
    checkout.plan(bad=f"{change}; run bad step test -e mended -o -s source")
    assert checkout.run("./test.sh all").code == 1


def test_all_tests_what_is_not_committed_and_allows_no_release_then(checkout: Checkout) -> None:
    checkout.shell("touch changed removed")
    checkout.plan(sees="run sees step test -s changed -a ! -e removed -a -e staged -a -e 'new folder/file'")
    checkout.shell(
        "echo >changed; rm removed; touch staged; git add staged; mkdir 'new folder'; touch 'new folder/file'"
    )
    assert checkout.run("./test.sh all").code == 0
    assert not (checkout.folder / "build/steps/passed-commit").exists()
    checkout.shell("rm -r 'new folder'")
    assert checkout.run("./test.sh all --continue").code == 1


def test_a_file_that_the_commit_lacks_allows_no_release(checkout: Checkout) -> None:
    checkout.plan(needs="run needs step test -e helper")
    checkout.shell("git config status.showUntrackedFiles no; touch helper")
    outcome = checkout.run("./test.sh all")
    assert outcome.code == 0 and any("allows no release" in line for line in outcome.lines)
    assert not (checkout.folder / "build/steps/passed-commit").exists()
    checkout.shell(f"rm helper; echo helper >>.gitignore; {COMMIT}")
    assert checkout.run("./test.sh all").code == 1


def test_the_copy_has_the_history_of_its_repository(checkout: Checkout) -> None:
    checkout.shell(COMMIT)
    checkout.plan(history="run history step git rev-parse HEAD~")
    checkout.shell("git rev-parse HEAD >.git/shallow")
    assert checkout.run("./test.sh all").code == 1
    checkout.shell("rm .git/shallow")
    assert checkout.run("./test.sh all").code == 0


def test_all_works_with_a_linked_build_folder_and_relative_paths(checkout: Checkout) -> None:
    checkout.plan(reads='run reads step test -e "$ARMAZEM_REDIS_CASES"')
    checkout.shell("mv build .git/disk; ln -s .git/disk build; touch .git/cases")
    assert checkout.run("ARMAZEM_REDIS_CASES=.git/cases ./test.sh all").code == 0
    assert (checkout.folder / "build/steps/passed-commit").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to another user")
def test_all_adds_nothing_to_the_repository_of_another_user(checkout: Checkout) -> None:
    checkout.plan(good=GOOD)
    checkout.shell("echo new >new; chown -R 12345 . && chown -R 0 build")
    assert checkout.run('git config --global safe.directory "$PWD" && ./test.sh all').code == 0
    assert checkout.run("find .git ! -uid 12345").lines == []


def test_all_leaves_the_repository_alone_when_git_calls_it(checkout: Checkout) -> None:
    checkout.plan(good=GOOD)
    checkout.shell("touch new")
    assert checkout.run("GIT_DIR=$PWD/.git GIT_WORK_TREE=$PWD ./test.sh all").code == 0
    checkout.shell("git symbolic-ref -q HEAD && test -e new")


def test_the_output_of_all_may_be_saved_beside_the_sources(checkout: Checkout) -> None:
    checkout.plan(good=GOOD)
    assert checkout.run("./test.sh all >all.log 2>nohup.out").code == 0
    assert (checkout.folder / "build/steps/passed-commit").exists()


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
    checkout.plan(waits="run waits step sh waits.sh $$")
    assert checkout.run("exec ./test.sh ci").code in (130, -1)
    checkout.shell("flock -w 30 build/held true && test ! -e build/went-on")


def test_all_continues_with_the_same_seed(checkout: Checkout) -> None:
    checkout.plan(good=GOOD, bad="echo $ARMAZEM_TEST_SEED >>build/seeds; run bad step false")
    assert checkout.run("./test.sh all; ./test.sh all --continue").begun.count("good") == 1
    first, second = (checkout.folder / "build/seeds").read_text().split()
    assert first == second
    assert "good" in checkout.run("ARMAZEM_TEST_SEED=7 ./test.sh all --continue").begun


@pytest.mark.parametrize("ending", [GOOD, "run bad step false"])
def test_a_step_whose_result_cannot_be_written_fails(checkout: Checkout, ending: str) -> None:
    checkout.plan(whole="good", good=GOOD, full=f"ln -s /dev/full build/steps/full/result; {ending}")
    # Reading /dev/full would never end, so the link gives way to what a full disk leaves.
    empties = "rm build/steps/full/result; touch build/steps/full/result"
    checkout.program("ctest", f'{shutil.which("ctest")} "$@"; code=$?; {empties}; exit $code')
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.lines[-2]) == (1, "failed in: full")


def test_a_killed_run_begins_no_further_step_and_keeps_its_folder_meanwhile(checkout: Checkout) -> None:
    checkout.shell("mkfifo build/runs build/ends")
    waits = f"echo >build/runs; timeout 60 cat build/ends; {GOOD}"
    checkout.plan(whole="first second", first=waits, second=GOOD)
    killed = "./test.sh all >/dev/null 2>&1 & cat build/runs; kill $!; wait"
    ends = "echo >build/ends; flock build/steps.lock true"
    outcome = checkout.run(f"{killed}; ./test.sh all; code=$?; {ends}; exit $code")
    assert (outcome.code, outcome.begun) == (1, ["first"]) and "another run" in outcome.lines[-1]


def test_a_step_that_hangs_fails_all(checkout: Checkout) -> None:
    checkout.shell("echo step_seconds_max=1 >>tests/support/ci/plans.sh")
    checkout.plan(hangs="tail -f /dev/null")
    outcome = checkout.run("./test.sh all")
    assert (outcome.code, outcome.lines[-2]) == (1, "failed in: hangs")


@both_plans
def test_a_process_that_a_step_leaves_holds_up_no_run(checkout: Checkout, plan: str) -> None:
    checkout.plan(leaks=f"run leaks step sh -c 'tail -f --pid={os.getpid()} /dev/null & echo $! >>build/left'")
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
    checkout.plan(good=GOOD, optional="run optional optional_step sh -c 'test -e build/mended || exit 77'")
    assert "all has not passed" in objection()
    assert checkout.run("./test.sh all --absent optional").code == 0
    assert "all has not passed" in objection()
    checkout.shell("touch build/mended")
    assert checkout.run("./test.sh all --continue").code == 0
    assert "Docker is not running" in objection()
    checkout.shell(COMMIT)
    assert "all has not passed" in objection()
