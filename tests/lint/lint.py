"""Runs linters, formatters and type checks on new files: those that did not exist at the baseline commit.
clang-tidy also checks the older sources of the program.

Exit code: 0 if all is clean, 1 if there are findings, 2 if a check could not run.
"""

import argparse
import sys
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import linters
import type_checks
from clang_tidy import clang_tidy, is_of_the_program
from file_kinds import Language, is_test, language_of
from lint_run import ROOT, CannotCheck
from new_files import BASELINE
from selection import Selection, clean_head, default_base, remember_pass, select

Tool = Callable[[Path, list[Path]], list[str]]
# A change of one of these files affects all files of the language.
CONFIGURATIONS = {
    Language.CPP: {".clang-format"},
    Language.PYTHON: {"ruff.toml", "mypy.ini", "tests/support/locks/ruff.txt", "tests/support/locks/mypy.txt"},
    Language.SHELL: {".shellcheckrc"},
    Language.JAVASCRIPT: {"eslint.config.mjs", "jsconfig.json", "tests/lint/package-lock.json"},
}
TIDY_CONFIGURATION = {".clang-tidy"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, metavar="PATH", help="only files at or below these paths")
    parser.add_argument("--changed", action="store_true", help="only what has changed since the last clean commit")
    parser.add_argument("--since", metavar="COMMIT", help="only what has changed since this commit")
    parser.add_argument("--fail-fast", action="store_true", help="stop at the first finding")
    parser.add_argument(
        "--build",
        action="append",
        type=Path,
        metavar="FOLDER",
        help="a configured Clang build, for C++ files; may be repeated (default: configure the preset 'lint')",
    )
    parser.add_argument("--fix", action="store_true", help="format new C++ and Python files, and apply ruff's fixes")
    parser.add_argument("--repository", type=Path, default=ROOT, metavar="FOLDER", help="default: this checkout")
    parser.add_argument("--baseline", default=BASELINE, metavar="COMMIT", help="default: %(default)s")
    arguments = parser.parse_args()
    arguments.repository = arguments.repository.resolve()
    for path in arguments.paths:
        if not path.exists():
            parser.error(f"{path} does not exist")
        if not path.resolve().is_relative_to(arguments.repository):
            parser.error(f"{path} is outside {arguments.repository}")
    return arguments


def checks(selection: Selection, arguments: argparse.Namespace) -> list[tuple[str, Tool, list[Path]]]:
    """The name of each tool, its function and its files. The slowest comes last."""

    def written_in(language: Language, files: Iterable[Path]) -> list[Path]:
        return [file for file in files if language_of(arguments.repository / file) is language]

    def affected(language: Language) -> list[Path]:
        if CONFIGURATIONS[language].isdisjoint(map(str, selection.wanted)):
            return written_in(language, selection.wanted)
        return written_in(language, sorted(selection.present))

    def linted(language: Language) -> list[Path]:
        return [file for file in affected(language) if file in selection.new]

    def typed(language: Language) -> list[Path]:
        """A changed source can break any file that imports it, so all are checked."""
        if all(map(is_test, affected(language))):
            return []
        return [file for file in written_in(language, sorted(selection.new)) if not is_test(file)]

    cpp = written_in(Language.CPP, selection.wanted)
    if selection.is_everything:
        cpp = [file for file in cpp if file in selection.new or is_of_the_program(file)]
    elif not cpp and not TIDY_CONFIGURATION.isdisjoint(map(str, selection.wanted)):
        print("The configuration of clang-tidy is tried on one source. ./test.sh lint checks the others.")
        cpp = [file for file in sorted(selection.new) if file.suffix == ".cc"][:1]
    tidy = partial(clang_tidy, selection=selection, builds=arguments.build, fail_fast=arguments.fail_fast)
    return [
        ("ruff format", partial(linters.ruff_format, fix=arguments.fix), linted(Language.PYTHON)),
        ("ruff check", partial(linters.ruff_check, fix=arguments.fix), linted(Language.PYTHON)),
        ("clang-format", partial(linters.clang_format, fix=arguments.fix), linted(Language.CPP)),
        ("ShellCheck", linters.shellcheck, linted(Language.SHELL)),
        ("ESLint", linters.eslint, linted(Language.JAVASCRIPT)),
        ("mypy", type_checks.mypy, typed(Language.PYTHON)),
        ("tsc", type_checks.tsc, typed(Language.JAVASCRIPT)),
        ("clang-tidy", tidy, cpp),
    ]


def report(name: str, tool: Tool, repository: Path, files: list[Path]) -> int:
    """Runs one tool, and returns the exit code that its result calls for."""
    try:
        findings = tool(repository, files)
    except CannotCheck as why:
        print(f"{name}: NOT CHECKED. {why}", flush=True)
        return 2
    count = "1 file" if len(files) == 1 else f"{len(files)} files"
    print(f"{name}: {count}, {'FINDINGS' if findings else 'clean'}", *findings, sep="\n", flush=True)
    return 1 if findings else 0


def lint(selection: Selection, arguments: argparse.Namespace) -> int:
    statuses = []
    for name, tool, files in checks(selection, arguments):
        if files and not (arguments.fail_fast and any(statuses)):
            statuses.append(report(name, tool, arguments.repository, files))
    if not statuses:
        print(f"No new files to check. Files that exist at {arguments.baseline} are exempt.")
    return max(statuses, default=0)


def main() -> int:
    arguments = parse_arguments()
    repository = arguments.repository
    try:
        head = clean_head(repository)
        since = arguments.since or (default_base(repository) if arguments.changed else None)
        selection = select(repository, arguments.baseline, since, [path.resolve() for path in arguments.paths])
        if since:
            print(f"Files changed since {since}: {len(selection.wanted)}", flush=True)
        status = lint(selection, arguments)
        # A run that the caller narrowed, or during which files changed, does not vouch for the commit.
        if status == 0 and not arguments.since and not arguments.paths and head and head == clean_head(repository):
            remember_pass(repository, head)
    except CannotCheck as why:
        print(why, file=sys.stderr)
        return 2
    return status


if __name__ == "__main__":
    sys.exit(main())
