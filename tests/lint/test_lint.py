"""lint.py finds a planted fault for each tool in a temporary repository, and exempts old files."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.cache import CACHE

ROOT = Path(__file__).resolve().parents[2]
BAD_SHELL = "#!/bin/sh\necho $1\n"
BAD_CPP = "inline int* nothing() { return 0; }\n"


def script(first, last):
    """A faulty script. Two of them are as similar as their ranges."""
    return BAD_SHELL + "".join(f"echo 'this is line {number:03}'\n" for number in range(first, last))


class Repository:
    def __init__(self, folder):
        self.path = folder / "a repository"
        self.path.mkdir()
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        self.environment = {**inherited, "GIT_CONFIG_GLOBAL": os.devnull, "XDG_CACHE_HOME": str(folder / "cache")}
        # The tools are shared, and the results are the test's own.
        (CACHE / "pypi").mkdir(parents=True, exist_ok=True)
        (folder / "cache/armazem").mkdir(parents=True)
        (folder / "cache/armazem/pypi").symlink_to(CACHE / "pypi")
        self.git("init", "--initial-branch=main")
        shutil.copy(ROOT / ".shellcheckrc", self.path)
        self.release({".gitignore": "/build/\n"})

    def git(self, *arguments):
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
        return subprocess.check_output(command, cwd=self.path, env=self.environment, text=True, timeout=60).strip()

    def write(self, files):
        for name, text in files.items():
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(text)

    def commit(self, files=None):
        self.write(files or {})
        self.git("add", "--all")
        self.git("commit", "--message=change")

    def release(self, files):
        """Makes these files old."""
        self.commit(files)
        self.baseline = self.git("rev-parse", "HEAD")

    def configure(self, *sources, build="build/lint"):
        entries = [
            {"directory": str(self.path / build), "file": file, "command": f'clang++-22 -std=c++23 -o x.o -c "{file}"'}
            for file in (str(self.path / source) for source in sources)
        ]
        self.write({f"{build}/compile_commands.json": json.dumps(entries)})

    def lint(self, *arguments, status, program=ROOT / "tests/lint/lint.py"):
        command = [sys.executable, program, "--repository", self.path, "--baseline", self.baseline]
        command += ["--build", "build/lint", *arguments]
        done = subprocess.run(command, cwd=self.path, env=self.environment, capture_output=True, text=True, timeout=900)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def faulty_files(self, *arguments):
        return set(re.findall(r"^(\S+?):\d+:", self.lint(*arguments, status=1), re.MULTILINE))


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


# The tool, the file, its text, and the line and a word of the finding.
FAULTS = [
    ("ruff check", "tests/test_a.py", "import os\n", 1, "F401"),
    ("ruff check", "tests/tool", "#!/usr/bin/python3\nimport os\n", 2, "F401"),
    ("ruff format", "tests/test_a.py", "a = 1\nb = [1,2]\n", 2, "format"),
    ("mypy", "scripts/a.py", "def twice(number):\n    return 2 * number\n", 1, "no-untyped-def"),
    ("ShellCheck", "tests/a.sh", BAD_SHELL, 2, "SC2086"),
    ("ShellCheck", ".ci/hook", BAD_SHELL, 2, "SC2086"),
    ("ESLint", "tests/a.mjs", "\nconsole.log(missing);\n", 2, "no-undef"),
    ("ESLint", "tests/a.ts", "export const a: any = 1;\n", 1, "no-explicit-any"),
    ("tsc", "web/console/a.js", '/** @type {number} */\nexport const a = "one";\n', 2, "TS2322"),
    ("tsc", "clients/a.ts", 'export const a: number = "one";\n', 1, "TS2322"),
    ("clang-format", "src/a.cc", "int one();\nint  two();\n", 2, "clang-format"),
    ("clang-tidy", "src/a.cc", BAD_CPP, 1, "modernize-use-nullptr"),
    ("clang-tidy", "src/a_test.cc", BAD_CPP, 1, "modernize-use-nullptr"),
    ("clang-tidy", "src/a.cc", '#include "missing.h"\n', 1, "not found"),
]


@pytest.mark.parametrize(("tool", "name", "text", "line", "word"), FAULTS, ids=[f"{f[0]}-{f[1]}" for f in FAULTS])
def test_a_fault_is_found_with_file_and_line(repository, tool, name, text, line, word):
    repository.write({name: text})
    repository.configure(name)
    output = repository.lint(status=1)
    assert re.findall(r"^(.+): 1 file, FINDINGS", output, re.MULTILINE) == [tool], output
    assert re.search(rf"^{re.escape(name)}:{line}:.*{word}", output, re.MULTILINE), output


def test_old_files_are_exempt_even_after_an_edit(repository):
    files = {name.replace("src/", "bench/"): text for _, name, text, _, _ in FAULTS}
    repository.release(files)
    repository.write({name: text + "\n" for name, text in files.items()})
    assert "No new files" in repository.lint(status=0)


def test_new_code_may_use_faulty_old_code(repository):
    repository.release(
        {
            "scripts/old.py": 'wrong: int = "one"\ndef twice(a): return 2 * a\n',
            "web/old.js": "export function twice(a) { return missing * a; }\n",
            "old.sh": "greeting=$(echo $1)\n",
            "tests/old.h": BAD_CPP,
        }
    )
    repository.write(
        {
            "bench/new.py": "from old import twice\n\n\ndef four() -> int:\n    return twice(2)\n",
            "web/new.js": 'import { twice } from "./old.js";\nexport const four = twice(2);\n',
            "new.sh": '#!/bin/sh\n. ./old.sh\necho "$greeting"\n',
            "tests/new.cc": '#include "old.h"\n\nint* still_nothing() { return nothing(); }\n',
        }
    )
    repository.configure("tests/new.cc")
    assert repository.lint(status=0).count(": 1 file, clean") == 8


def test_tests_need_no_types(repository):
    repository.write(
        {"tests/a.py": "def same(a):\n    return a\n", "clients/test/a.mjs": "export const same = (a) => a;\n"}
    )
    assert repository.lint(status=0).count(": 1 file, clean") == 3


def test_modules_of_one_name_are_both_checked(repository):
    repository.write({"bench/a.py": 'a: int = ""\n', "load/a.py": 'a: int = ""\n'})
    assert repository.faulty_files() == {"bench/a.py", "load/a.py"}


def test_committed_staged_and_untracked_files_count_but_ignored_ones_do_not(repository):
    repository.commit({"committed.sh": BAD_SHELL, "deleted.sh": script(0, 50)})
    repository.write({"staged.sh": BAD_SHELL, "untracked.sh": BAD_SHELL, "build/ignored.sh": BAD_SHELL})
    repository.git("add", "staged.sh")
    (repository.path / "deleted.sh").unlink()
    before = repository.git("status", "--porcelain")
    assert repository.faulty_files() == {"committed.sh", "staged.sh", "untracked.sh"}
    assert repository.git("status", "--porcelain") == before


def test_a_chain_of_moves_and_edits_stays_exempt(repository):
    repository.release({"0.sh": script(0, 100)})
    for step in (1, 2, 3, 4):  # In the end no numbered line is left of the original.
        repository.git("mv", f"{step - 1}.sh", f"{step}.sh")
        repository.commit({f"{step}.sh": script(30 * step, 30 * step + 100)})
    repository.commit({"0.sh": BAD_SHELL, "copy.sh": script(120, 220)})
    assert repository.faulty_files() == {"0.sh", "copy.sh"}


def test_a_move_on_a_merged_branch_stays_exempt(repository):
    repository.release({"old.sh": script(0, 100)})
    repository.git("switch", "--create", "side")
    repository.git("mv", "old.sh", "moved.sh")
    repository.commit()
    repository.commit({"moved.sh": BAD_SHELL})
    repository.git("switch", "main")
    repository.commit({"new.sh": BAD_SHELL})
    repository.git("merge", "--no-edit", "side")
    assert repository.faulty_files() == {"new.sh"}


def test_an_uncommitted_move_keeps_a_file_old_or_new(repository):
    repository.release({"a.sh": script(0, 100), "b.sh": script(100, 200)})
    repository.commit({"c.sh": script(200, 300)})
    repository.git("mv", "a.sh", "staged.sh")
    (repository.path / "b.sh").unlink()
    repository.write({"untracked.sh": script(110, 200)})
    repository.git("mv", "c.sh", "still_new.sh")
    assert repository.faulty_files() == {"still_new.sh"}


def test_paths_narrow_the_check(repository):
    repository.write({"a/one.sh": BAD_SHELL, "ab/two.sh": BAD_SHELL, "three.sh": BAD_SHELL})
    assert repository.faulty_files("a", "three.sh") == {"a/one.sh", "three.sh"}
    assert "typo.sh does not exist" in repository.lint("typo.sh", status=2)


def test_fix_formats_only_new_files(repository):
    repository.release({"tests/old.py": "a=1\n"})
    repository.write({"tests/new.py": "b=2\n"})
    repository.lint("--fix", status=0)
    assert (repository.path / "tests/new.py").read_text() == "b = 2\n"
    assert (repository.path / "tests/old.py").read_text() == "a=1\n"


def test_a_new_header_is_checked_through_an_old_source_and_again_after_a_change(repository):
    repository.release({"tests/old.cc": '#include "old.h"\nint* old = 0;\n', "tests/old.h": '#include "new.h"\n'})
    repository.configure("tests/old.cc")
    repository.write({"tests/new.h": "int one();\n"})
    repository.lint(status=0)
    repository.write({"tests/new.h": BAD_CPP})
    assert repository.faulty_files() == {"tests/new.h"}
    assert "modernize-use-nullptr" in repository.lint(status=1)


def test_cpp_files_in_no_compile_command_do_not_pass(repository):
    repository.write({"a.cc": '#if 0\n#include "a.h"\n#endif\n', "a.h": "int one();\n", "b.cc": '#include "a.h"\n'})
    assert "is not a configured build" in repository.lint(status=2)
    repository.configure("a.cc")
    assert repository.faulty_files() == {"a.h", "b.cc"}
    repository.configure("b.cc", build="build/fuzz")
    repository.lint("--build", "build/fuzz", status=0)


def test_old_sources_of_the_program_get_clang_tidy_and_old_tests_must_compile(repository):
    repository.release({"src/a.cc": '#include "a.h"\n', "src/a.h": BAD_CPP, "src/a_test.cc": BAD_CPP})
    repository.configure("src/a.cc", "src/a_test.cc")
    assert repository.faulty_files() == {"src/a.h"}
    repository.write({"src/a_test.cc": BAD_CPP + "int  one();\n"})
    repository.lint("--since", "HEAD", status=0)
    repository.write({"src/a_test.cc": "int one = missing;\n"})
    assert repository.faulty_files("--since", "HEAD") == {"src/a_test.cc"}


def test_changes_count_from_the_last_commit_that_passed(repository):
    repository.commit({"before.sh": BAD_SHELL})
    repository.commit({"good.sh": "#!/bin/sh\n"})
    assert "ShellCheck: 1 file, clean" in repository.lint("--changed", status=0)
    repository.commit({"bad.sh": BAD_SHELL})
    repository.commit({"text": "A later commit does not hide it.\n"})
    assert repository.faulty_files("--changed") == {"bad.sh"}
    repository.lint("--changed", "--since", "HEAD", status=0)
    repository.lint("--changed", "good.sh", status=0)
    repository.write({"bad.sh": "#!/bin/sh\n"})
    repository.lint("--changed", status=0)
    repository.git("restore", "bad.sh")
    repository.write({"untracked.sh": BAD_SHELL})
    assert repository.faulty_files("--changed") == {"bad.sh", "untracked.sh"}


def test_a_new_clone_checks_its_last_commit_and_all_that_is_not_pushed(repository, tmp_path):
    repository.commit({"pushed.sh": BAD_SHELL})
    repository.git("clone", ".", tmp_path / "clone")
    repository.path = tmp_path / "clone"
    assert repository.faulty_files("--changed") == {"pushed.sh"}
    repository.commit({"one.sh": BAD_SHELL})
    repository.commit({"two.sh": BAD_SHELL})
    assert repository.faulty_files("--changed") == {"one.sh", "two.sh"}
    assert "typo" in repository.lint("--since", "typo", status=2)


def test_unchanged_users_of_a_changed_or_deleted_file_are_checked(repository):
    repository.commit(
        {
            "a.h": "int one();\n",
            "a.cc": '#include "a.h"\n',
            "user.cc": '#include "a.h"\n\nint two() { return one() + 1; }\n',
            "scripts/a.py": "one = 1\n",
            "bench/user.py": "from a import one\n\ntwo = one + 1\n",
        }
    )
    repository.configure("a.cc", "user.cc")
    repository.lint("--changed", status=0)
    repository.write({"a.h": "void one();\n", "scripts/a.py": 'one = "1"\n'})
    assert repository.faulty_files("--changed") == {"user.cc", "bench/user.py"}
    repository.git("rm", "--force", "a.h", "scripts/a.py")
    assert repository.faulty_files("--changed") == {"a.cc", "user.cc", "bench/user.py"}


def test_a_new_configuration_of_clang_tidy_is_tried(repository):
    repository.commit({"a.cc": BAD_CPP})
    repository.configure("a.cc")
    repository.commit({".clang-tidy": "---\n"})
    assert repository.faulty_files("--since", "HEAD~1") == {"a.cc"}


def test_the_many_users_of_a_header_are_counted_and_left_to_the_whole_run(repository):
    users = {f"user{number}.cc": '#include "a.h"\n' for number in range(20)}
    repository.commit({"a.h": "int one();\n", **users})
    repository.configure(*users)
    repository.commit({"a.h": "int two();\n"})
    assert "19 unchanged users" in repository.lint("--changed", status=0)
    assert "sources to check: 19" in repository.lint(status=0)


def test_a_changed_configuration_affects_all_files_of_its_language(repository):
    repository.commit({".shellcheckrc": "disable=SC2086\n", "a.sh": BAD_SHELL})
    repository.lint("--changed", status=0)
    repository.commit({".shellcheckrc": ""})
    assert repository.faulty_files("--changed") == {"a.sh"}


def test_fail_fast_begins_with_the_latest_change(repository):
    for name in ("a.cc", "c.cc", "b.cc"):
        repository.commit({name: BAD_CPP})
    repository.configure("a.cc", "b.cc", "c.cc")
    assert repository.faulty_files("--fail-fast") == {"b.cc"}


def test_clean_results_hold_in_another_folder(repository, tmp_path):
    repository.commit({"a.cc": '#include "a.h"\n', "a.h": "int one();\n"})
    repository.configure("a.cc")
    assert "sources to check: 1" in repository.lint(status=0)
    repository.path = repository.path.rename(tmp_path / "elsewhere")
    repository.configure("a.cc")
    assert "sources to check: 0" in repository.lint(status=0)


def test_a_shallow_clone_is_refused(repository, tmp_path):
    repository.commit({"new.txt": "text\n"})
    repository.git("clone", "--depth=1", repository.path.as_uri(), tmp_path / "shallow")
    repository.path = tmp_path / "shallow"
    assert "git fetch --unshallow" in repository.lint(status=2)


def test_tools_that_cannot_be_installed_fail_the_check(repository, tmp_path):
    checkout, programs = tmp_path / "checkout", tmp_path / "bin"
    for folder in ("tests/lint", "tests/support", "scripts"):
        shutil.copytree(ROOT / folder, checkout / folder, ignore=shutil.ignore_patterns("node_modules"))
    repository.environment["XDG_CACHE_HOME"] = str(tmp_path / "file")
    (tmp_path / "file").write_text("This file is in the way of PyPI's packages.\n")
    programs.mkdir()
    for name in ("git", "bash"):
        (programs / name).symlink_to(shutil.which(name))
    repository.environment |= {"PATH": str(programs), "ARMAZEM_SKIP_INSTALL": "1"}
    repository.write({"a.py": "a = 1\n", "a.sh": "#!/bin/sh\n", "a.js": "export {};\n"})
    output = repository.lint(status=2, program=checkout / "tests/lint/lint.py")
    assert "ruff check: NOT CHECKED. ruff could not be installed" in output
    assert "ShellCheck: NOT CHECKED. shellcheck is not installed" in output
    assert "ESLint: NOT CHECKED. npm is not installed" in output
    assert "clean" not in output
