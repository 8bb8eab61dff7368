"""lint.py finds a planted fault for each tool in a temporary repository, and exempts old files."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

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

    def configure(self, *sources, build="build/asan"):
        entries = [
            {"directory": str(self.path / build), "file": file, "command": f'clang++-19 -std=c++20 -o x.o -c "{file}"'}
            for file in (str(self.path / source) for source in sources)
        ]
        self.write({f"{build}/compile_commands.json": json.dumps(entries)})

    def lint(self, *arguments, status, program=ROOT / "tests/hygiene/lint.py"):
        command = [sys.executable, program, "--repository", self.path, "--baseline", self.baseline, *arguments]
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
    repository.release({name: text for _, name, text, _, _ in FAULTS})
    repository.write({name: text + "\n" for _, name, text, _, _ in FAULTS})
    assert "No new files" in repository.lint(status=0)


def test_new_code_may_use_faulty_old_code(repository):
    repository.release(
        {
            "scripts/old.py": 'wrong: int = "one"\ndef twice(a): return 2 * a\n',
            "web/old.js": "export function twice(a) { return missing * a; }\n",
            "old.sh": "greeting=$(echo $1)\n",
            "src/old.h": BAD_CPP,
        }
    )
    repository.write(
        {
            "bench/new.py": "from old import twice\n\n\ndef four() -> int:\n    return twice(2)\n",
            "web/new.js": 'import { twice } from "./old.js";\nexport const four = twice(2);\n',
            "new.sh": '#!/bin/sh\n. ./old.sh\necho "$greeting"\n',
            "src/new.cc": '#include "old.h"\n\nint* still_nothing() { return nothing(); }\n',
        }
    )
    repository.configure("src/new.cc")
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
    repository.release({"src/old.cc": '#include "old.h"\nint* old = 0;\n', "src/old.h": '#include "new.h"\n'})
    repository.configure("src/old.cc")
    repository.write({"src/new.h": "int one();\n"})
    repository.lint(status=0)
    repository.write({"src/new.h": BAD_CPP})
    assert repository.faulty_files() == {"src/new.h"}
    assert "modernize-use-nullptr" in repository.lint(status=1)


def test_cpp_files_in_no_compile_command_do_not_pass(repository):
    repository.write({"a.cc": '#if 0\n#include "a.h"\n#endif\n', "a.h": "int one();\n", "b.cc": '#include "a.h"\n'})
    assert "cmake --preset asan" in repository.lint(status=2)
    repository.configure("a.cc")
    assert repository.faulty_files() == {"a.h", "b.cc"}
    repository.configure("b.cc", build="build/fuzz")
    repository.lint("--build", "build/asan", "--build", "build/fuzz", status=0)


def test_a_shallow_clone_is_refused(repository, tmp_path):
    repository.commit({"new.txt": "text\n"})
    repository.git("clone", "--depth=1", repository.path.as_uri(), tmp_path / "shallow")
    repository.path = tmp_path / "shallow"
    assert "git fetch --unshallow" in repository.lint(status=2)


def test_tools_that_cannot_be_installed_fail_the_check(repository, tmp_path):
    checkout, programs = tmp_path / "checkout", tmp_path / "bin"
    for folder in ("tests/hygiene", "tests/support", "scripts"):
        shutil.copytree(ROOT / folder, checkout / folder, ignore=shutil.ignore_patterns("node_modules"))
    (checkout / "build").write_text("This file is in the way of PyPI's packages.\n")
    programs.mkdir()
    for name in ("git", "bash"):
        (programs / name).symlink_to(shutil.which(name))
    repository.environment |= {"PATH": str(programs), "ARMAZEM_SKIP_INSTALL": "1"}
    repository.write({"a.py": "a = 1\n", "a.sh": "#!/bin/sh\n", "a.js": "export {};\n"})
    output = repository.lint(status=2, program=checkout / "tests/hygiene/lint.py")
    assert "ruff check: NOT CHECKED. ruff could not be installed" in output
    assert "ShellCheck: NOT CHECKED. shellcheck is not installed" in output
    assert "ESLint: NOT CHECKED. npm is not installed" in output
    assert "clean" not in output
