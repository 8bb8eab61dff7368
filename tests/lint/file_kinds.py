"""The language of a file, and whether it is a test."""

import enum
import re
from pathlib import Path


class Language(enum.Enum):
    CPP = enum.auto()
    PYTHON = enum.auto()
    SHELL = enum.auto()
    JAVASCRIPT = enum.auto()  # and TypeScript


SUFFIXES = {
    Language.CPP: {".cc", ".cpp", ".cxx", ".h", ".hh", ".hpp"},
    Language.PYTHON: {".py", ".pyi"},
    Language.SHELL: {".sh", ".bash"},
    Language.JAVASCRIPT: {".js", ".mjs", ".cjs", ".ts", ".mts", ".cts"},
}
INTERPRETERS = {Language.PYTHON: rb"#!.*\bpython", Language.SHELL: rb"#!.*\b(ba|da)?sh\b|# shellcheck shell="}


def language_of(path: Path) -> Language | None:
    for language, suffixes in SUFFIXES.items():
        if path.suffix in suffixes:
            return language
    if path.suffix:
        return None  # Templates such as start.sh.in are not programs yet.
    if not path.is_file():
        return None
    with path.open("rb") as file:
        first_line = file.readline(200)
    return next((language for language, pattern in INTERPRETERS.items() if re.match(pattern, first_line)), None)


def is_test(path: Path) -> bool:
    """`path` is relative to the repository. The helpers of tests count as tests."""
    in_test_folder = not {"test", "tests"}.isdisjoint(path.parts[:-1])
    return in_test_folder or path.name.startswith("test_") or path.stem.endswith(("_test", ".test"))
