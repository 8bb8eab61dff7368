"""The tests of each release's interfaces pass, unchanged, with today's program, scripts and client libraries.

They come from the git history, and stand for programs that users wrote for that release. So a failure is a broken
promise: repair the program. left_out.py has the exceptions.
"""

import functools
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Collection, Iterable
from pathlib import Path

import pytest

from released.history import extract
from released.left_out import LEFT_OUT
from released.repetition import comparable_tests
from released.small_limits import SMALL_SETTINGS, WITH_FIXED_LIMITS, WITH_SMALL_LIMITS
from support.server import ROOT, binary
from support.wait import SCALE

Repeated = Callable[[str, str], set[str]]

# The oldest release comes first.
SUITES = {
    "8fe25fe": ["http", "cli", "clients"],
    "a593ab0": ["http", "cli", "resp", "clients"],
    "f91dfdf": ["http", "cli", "resp", "clients"],
    "0028973": ["http", "cli", "resp", "clients"],
    "eb32ec2a": ["http", "cli", "resp", "clients", "drop_in"],
}
*OLDER, LAST = SUITES
# `./test.sh all` runs the suites of the last release and of this one, so its time does not grow with each release.
DRAWN = random.Random(int(os.environ["ARMAZEM_TEST_SEED"])).choice(OLDER)
# The README of these releases installs the TypeScript package by its file name, which contains the version.
PACKAGE_VERSIONS = {"8fe25fe": "0.2.0", "a593ab0": "0.2.0", "f91dfdf": "0.3.0"}
# The other files of tests/clients test code generators and HTTP clients of third parties.
LIBRARY_TESTS = ["test_python_*.py", "test_typescript_*.py", "test_recipes.py"]
TYPESCRIPT_TESTS = "clients/typescript/test"
# The tests read the release's READMEs and pages, and its test.sh works only with its own tests/support. Today's pages
# are added to the release's, because today's start.sh reads one of them.
OF_THE_RELEASE = ["tests", TYPESCRIPT_TESTS, "test.sh", "README.md", "README.pt.md", "clients/*/README.md", "docs"]
OF_TODAY = ["start.sh", "stop.sh", "scripts", "clients", "deploy", "docs", "src", "web"]
OF_TODAY += ["LICENSE", "package.json", ".gitignore"]  # The client libraries are packed with these.

# These depend on the machine's speed. They run one at a time after the others, with the release's longer timeouts.
TIMED = {
    "8fe25fe": [
        "http/test_delete_prefix.py::test_others_are_served_meanwhile",
        "http/test_fairness.py::test_others_are_served_in_time",
        "http/test_slow_clients.py::test_reader_that_does_not_read_holds_nobody_up",
        "http/test_slow_clients.py::test_slowloris",
    ],
    "a593ab0": [
        "resp/test_hostile_client.py::test_the_other_client_is_served[large-sets]",
        "resp/test_hostile_client.py::test_the_other_client_is_served[loop]",
        "resp/test_listener.py::test_a_slow_command_is_listed_with_its_folder",
        "resp/test_script_library.py::test_endless_work_exceeds_a_limit_and_its_writes_are_dropped",
        "resp/test_script_limits.py::test_over_a_limit_its_writes_are_dropped",
        "resp/test_script_limits.py::test_over_a_limit_the_whole_transaction_is_dropped",
        "resp/test_script_limits.py::test_the_answer_of_a_command_counts_as_its_time",
        "resp/test_script_limits.py::test_time_is_counted_where_instructions_are_few",
    ],
    "f91dfdf": ["resp/test_info.py::test_dbsize_may_take_longer_than_one_call_to_the_store"],
    "0028973": ["resp/test_slow_links.py::test_slow_transfers[a-flag-limits-the-whole]"],
}
# The timed tests of 0.2.0 get its limit for scripts. With today's, endless scripts would take minutes, and a
# command on large sets that 0.2.0 refuses would outlast the client's timeout on a busy machine.
TIMED_SETTINGS = {"a593ab0": ["ARMAZEM_SCRIPT_TIME=10ms"]}
# The generator of 0.3.0 draws the first number that is not a database. That was 16, and is 256 now.
REPLACED = {"f91dfdf": [("tests/support/random_commands.py", '"16", "-1"', '"256", "-1"')]}
# The harness of 0.5.0 injects faults by the names of RocksDB's files, whose numbers no longer begin at 1.
NEWEST_LOG = 'max(int(log.stem) for log in server.data.glob("*.log"))'
REPLACED["eb32ec2a"] = [
    ("tests/support/slow_disk.py", f"in range({count})", f"in range({NEWEST_LOG}, {NEWEST_LOG} + {count})")
    for count in (100, 5000)
]
# The harness of the releases fails if a thread of the server ends while it reads the threads' times, and if another
# test takes a port between its choice and the server's start. These lines are appended to its files.
TODAYS_HARNESS = ["thread_times.py", "held_port.py"]
WITH_TODAYS_HARNESS = {
    "server.py": """
from support import thread_times
Server.busy_seconds = lambda server, name: thread_times.busy_seconds(server.pid, name)
""",
    "real_redis.py": "from support.held_port import held_port as unused_port\n",
    "redis_server.py": "from support.held_port import held_port as free_port\n",
}
# Their comparison with Redis allows only the refusal of a cursor that the server did not give. SCAN answers it now.
REFUSING_CURSORS = ["a593ab0", "f91dfdf", "0028973"]
WITH_ANY_CURSOR = """
INTENDED.append(Difference("any cursor", lambda it: it.name == "scan" and it.words[1:2] not in ([], ["0"])))
"""


def make_tree(release: str, folder: Path) -> None:
    for name in OF_TODAY:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("node_modules", "__pycache__"))
        else:
            shutil.copy(ROOT / name, folder / name)
    shutil.rmtree(folder / TYPESCRIPT_TESTS)
    extract(release, folder, *OF_THE_RELEASE)
    shutil.copy(Path(__file__).with_name("selection.py"), folder)
    for name in TODAYS_HARNESS:
        shutil.copy(ROOT / "tests/support" / name, folder / "tests/support")
    for name, lines in WITH_TODAYS_HARNESS.items():
        with (folder / "tests/support" / name).open("a") as harness:
            harness.write(lines)
    if release in REFUSING_CURSORS:
        differences = folder / "tests/support/redis_differences.py"
        differences.write_text(differences.read_text("utf-8") + WITH_ANY_CURSOR, "utf-8")
    for name, old, new in REPLACED.get(release, []):
        before, after = (folder / name).read_text("utf-8").split(old)
        (folder / name).write_text(before + new + after, "utf-8")
    if version := PACKAGE_VERSIONS.get(release):
        package = folder / "clients/typescript/package.json"
        package.write_text(json.dumps(json.loads(package.read_bytes()) | {"version": version}))


@pytest.fixture
def tree(release: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("release")
    make_tree(release, folder)
    return folder


def run_pytest(tree: Path, *arguments: str | Path, **variables: str) -> list[str]:
    """The run must pass. Returns the lines of its output."""
    options = ["-q", "-c", "tests/pytest.ini", "-p", "selection", "--show-capture=no"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, *arguments],
        cwd=tree,
        env={**os.environ, "ARMAZEM_BIN": binary(), **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=1800 * SCALE,
    )
    if done.returncode != 0:
        pytest.fail(done.stdout, pytrace=False)
    return done.stdout.splitlines()


def program_with(settings: Iterable[str], folder: Path) -> str:
    """The tests of a release do not pass ARMAZEM_* variables to their servers, so a wrapper sets them."""
    wrapper = folder / "armazem"
    wrapper.write_text(f'#!/bin/sh\nexec env {shlex.join([*settings, binary()])} "$@"\n')
    wrapper.chmod(0o755)
    return str(wrapper)


def left_out(release: str) -> list[str]:
    return [name for entry in LEFT_OUT[release] for name in entry.names]


def without(names: Iterable[str]) -> list[str]:
    return [f"--without={name}" for name in names]


def only(names: Collection[str]) -> list[str]:
    assert names, "without a name, all tests would run"
    return [f"--only={name}" for name in names]


def report(capsys: pytest.CaptureFixture[str], title: str, lines: list[str], notes: Iterable[str] = ()) -> None:
    with capsys.disabled():
        print(f"\n{title}: {lines[-1]}", *(line for line in lines if line.startswith("SKIPPED")), *notes, sep="\n  ")


def marked(release: str, *more: str) -> object:
    marks = {LAST: [pytest.mark.last_suites], DRAWN: []}
    return pytest.param(release, *more, marks=marks.get(release, [pytest.mark.repeats]))


def suites_of(releases: Iterable[str]) -> list[object]:
    return [marked(release, suite) for release in releases for suite in SUITES[release]]


@pytest.fixture(scope="module")
def repeated(tmp_path_factory: pytest.TempPathFactory) -> Repeated:
    """Its result names the tests of a release's suite that the last release runs with the same code and all cases."""

    @functools.cache
    def folder_of(release: str) -> Path:
        folder = tmp_path_factory.mktemp("compared")
        extract(release, folder, "tests")
        return folder / "tests"

    @functools.cache
    def tests_of(release: str, suite: str) -> set[tuple[str, frozenset[str]]]:
        return comparable_tests(folder_of(release), suite)

    def find(release: str, suite: str) -> set[str]:
        if release == LAST:
            return set()
        same = {name for name, _ in tests_of(release, suite) & tests_of(LAST, suite)}
        return same - {entry.test for entry in LEFT_OUT[LAST]}

    return find


def paths_of(suite: str, tree: Path) -> list[Path]:
    folder = tree / "tests" / suite
    return sorted(file for name in LIBRARY_TESTS for file in folder.glob(name)) if suite == "clients" else [folder]


def run_suites(release: str, suites: list[str], tree: Path, selection: list[str]) -> list[str]:
    paths = [path for suite in suites for path in paths_of(suite, tree)]
    others = [*left_out(release), *TIMED.get(release, []), *(WITH_SMALL_LIMITS if release in WITH_FIXED_LIMITS else [])]
    return run_pytest(tree, *paths, "-n", "6", "--dist", "loadfile", *without(others), *selection)


@pytest.mark.parametrize("release", [marked(release) for release in SUITES if LEFT_OUT[release] or release in TIMED])
def test_every_exception_is_a_test_of_the_release(release: str, tree: Path) -> None:
    timed = TIMED.get(release, [])
    files = {f"tests/{name.partition('::')[0]}" for name in [*left_out(release), *timed]}
    cases = set(run_pytest(tree, "--collect-only", *files))
    assert set(left_out(release)) - cases == set(), "name a test without parameters, or single cases"
    assert set(timed) - cases - {case.partition("[")[0] for case in cases} == set()


@pytest.mark.parametrize(("release", "suite"), suites_of(SUITES))
def test_the_tests_of_the_release_pass(
    release: str, suite: str, tree: Path, repeated: Repeated, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = run_suites(release, [suite], tree, without(repeated(release, suite)))
    notes = (
        f"left out ({entry.reason.value}): {name} demands {entry.demands}"
        for entry in LEFT_OUT[release]
        for name in entry.names
        if name.startswith(f"{suite}/")
    )
    report(capsys, f"tests/{suite} of {release}", lines, notes)


@pytest.mark.changed
@pytest.mark.repeats
@pytest.mark.parametrize("release", [LAST])
def test_the_tests_that_have_changed_since_the_last_release_pass(
    release: str, tree: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """CI runs today's suites too, so it needs only those of the release's tests whose code differs."""
    extract(release, tmp_path, "tests")
    unchanged = {
        name
        for suite in SUITES[release]
        for name, _ in comparable_tests(tmp_path / "tests", suite) & comparable_tests(ROOT / "tests", suite)
    }
    lines = run_suites(release, SUITES[release], tree, without(unchanged))
    report(capsys, f"tests that have changed since {release}", lines)


@pytest.mark.repeated
@pytest.mark.parametrize(("release", "suite"), suites_of(OLDER))
def test_the_tests_that_the_last_release_repeats_pass(
    release: str, suite: str, tree: Path, repeated: Repeated, capsys: pytest.CaptureFixture[str]
) -> None:
    """Here they have the harness of their own release, and its settings for the shared servers."""
    lines = run_suites(release, [suite], tree, only(repeated(release, suite)))
    report(capsys, f"repeated tests/{suite} of {release}", lines)


@pytest.mark.parametrize("release", [marked(release) for release in WITH_FIXED_LIMITS])
def test_the_limits_of_the_release_hold_as_settings(
    release: str, tree: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    files = {file for name in WITH_SMALL_LIMITS if (file := tree / "tests" / name.partition("::")[0]).exists()}
    selection = [*only(WITH_SMALL_LIMITS), *without(left_out(release))]
    lines = run_pytest(tree, *sorted(files), *selection, ARMAZEM_BIN=program_with(SMALL_SETTINGS, tree))
    report(capsys, f"tests of the limits of {release}", lines)


@pytest.mark.parametrize("release", [marked(release) for release in TIMED])
def test_the_timed_tests_of_the_release_pass(release: str, tree: Path, capsys: pytest.CaptureFixture[str]) -> None:
    tests = [f"tests/{name}" for name in TIMED[release]]
    program = program_with(TIMED_SETTINGS.get(release, []), tree)
    lines = run_pytest(tree, *tests, *without(left_out(release)), ARMAZEM_SLOW="1", ARMAZEM_BIN=program)
    report(capsys, f"timed tests of {release}", lines)
