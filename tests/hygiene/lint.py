"""Runs linters, formatters and type checks on new files: those that did not exist at the baseline commit.

Exit code: 0 if all is clean, 1 if there are findings, 2 if a check could not run.
"""

import argparse
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import linters
import type_checks
from file_kinds import Language, is_test, language_of
from lint_run import ROOT, CannotCheck
from new_files import BASELINE, new_files
from tidy_new import clang_tidy

Tool = Callable[[Path, list[Path]], list[str]]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, metavar="PATH", help="only new files at or below these paths")
    parser.add_argument(
        "--build",
        action="append",
        type=Path,
        metavar="FOLDER",
        help="a configured Clang build, for new C++ files; may be repeated (default: build/asan)",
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


def checks(files: list[Path], arguments: argparse.Namespace) -> list[tuple[str, Tool, list[Path]]]:
    """The name of each tool, its function and its files. The slowest comes last."""
    cpp, python, shell, javascript = (
        [file for file in files if language_of(arguments.repository / file) is language]
        for language in (Language.CPP, Language.PYTHON, Language.SHELL, Language.JAVASCRIPT)
    )
    builds = arguments.build or [arguments.repository / "build/asan"]
    return [
        ("ruff format", partial(linters.ruff_format, fix=arguments.fix), python),
        ("ruff check", partial(linters.ruff_check, fix=arguments.fix), python),
        ("mypy", type_checks.mypy, [file for file in python if not is_test(file)]),
        ("ShellCheck", linters.shellcheck, shell),
        ("ESLint", linters.eslint, javascript),
        ("tsc", type_checks.tsc, [file for file in javascript if not is_test(file)]),
        ("clang-format", partial(linters.clang_format, fix=arguments.fix), cpp),
        ("clang-tidy", partial(clang_tidy, builds=builds), cpp),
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


def main() -> int:
    arguments = parse_arguments()
    repository = arguments.repository
    try:
        files = new_files(repository, arguments.baseline)
    except CannotCheck as why:
        print(why, file=sys.stderr)
        return 2
    wanted = [path.resolve() for path in arguments.paths] or [repository]
    files = [file for file in files if any((repository / file).is_relative_to(path) for path in wanted)]
    statuses = [report(name, tool, repository, own) for name, tool, own in checks(files, arguments) if own]
    if not statuses:
        print(f"No new files to check. Files that exist at {arguments.baseline} are exempt.")
    return max(statuses, default=0)


if __name__ == "__main__":
    sys.exit(main())
