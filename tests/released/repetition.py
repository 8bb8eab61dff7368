"""Finds the tests that two releases have in common, so that a short run can take each only once.

Two tests are the same if their code is, and that of all functions, constants and fixtures that they use, also from
other files. Comments, layout and the mark `slow` do not count. Neither do conftest.py and the HARNESS.
"""

import ast
import copy
import functools
import re
from collections.abc import Iterator
from pathlib import Path

# These modules start servers and talk to them. They change in each release, but hold no expectation of a test.
HARNESS = {f"support/{name}.py" for name in ("client", "http_raw", "metrics", "resp", "server", "wait")}
# With these names, a test can read documents or run programs of its release. So it always counts as different.
WAYS_TO_FILES = {"ROOT", "__file__"}
SLOW_MARK = re.compile(r"^( *@|pytestmark = )pytest\.mark\.slow$", re.MULTILINE)


@functools.cache
def _statements(file: Path) -> list[ast.stmt]:
    return ast.parse(SLOW_MARK.sub("", file.read_text("utf-8"))).body


@functools.cache
def _mentions(statement: ast.stmt) -> set[str]:
    """A parameter or a string may name a fixture."""
    fields = {ast.Name: "id", ast.arg: "arg", ast.Constant: "value"}
    return {str(getattr(node, fields[type(node)])) for node in ast.walk(statement) if type(node) in fields}


@functools.cache
def _text(statement: ast.stmt) -> str:
    return ast.unparse(statement)


def _defines(statement: ast.stmt, name: str) -> bool:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return statement.name == name
    if isinstance(statement, ast.Assign):
        return any(name in _mentions(target) for target in statement.targets)
    return name in _mentions(statement)


@functools.cache
def _definitions(tests: Path, file: Path, name: str) -> list[tuple[Path, ast.stmt]]:
    """Returns the statements that give a name of this file its value. Other projects' modules have none."""

    def module(dotted: str) -> list[Path]:
        candidates = (folder / f"{dotted.replace('.', '/')}.py" for folder in (tests, file.parent))
        return [path for path in candidates if path.exists() and str(path.relative_to(tests)) not in HARNESS]

    found: list[tuple[Path, ast.stmt]] = []
    for statement in _statements(file):
        if isinstance(statement, ast.Import | ast.ImportFrom):
            package = getattr(statement, "module", None) or ""
            for alias in (alias for alias in statement.names if name == (alias.asname or alias.name)):
                found += [each for path in module(package) for each in _definitions(tests, path, alias.name)]
                whole = module(f"{package}.{alias.name}".lstrip("."))
                found += [(path, each) for path in whole for each in _statements(path)]
        elif _defines(statement, name):
            found.append((file, statement))
    return found


def _is_test(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.FunctionDef) and statement.name.startswith("test")


def _tests(file: Path) -> Iterator[tuple[str, ast.stmt]]:
    """A method comes with its class, but without the other tests of that."""
    for statement in _statements(file):
        if _is_test(statement):
            yield statement.name, statement
        elif isinstance(statement, ast.ClassDef):
            for method in filter(_is_test, statement.body):
                alone = copy.copy(statement)
                alone.body = [each for each in statement.body if each is method or not _is_test(each)]
                yield f"{statement.name}::{method.name}", alone


def _code(tests: Path, file: Path, test: ast.stmt) -> frozenset[str] | None:
    """Returns all statements that the test depends on, or None if it may depend on other files, too."""
    implicit = [each for each in _statements(file) if re.search(r"^pytestmark\b|autouse=True", _text(each))]
    waiting = [(file, each) for each in (test, *implicit)]
    seen = set(waiting)
    while waiting:
        path, statement = waiting.pop()
        if _mentions(statement) & WAYS_TO_FILES:
            return None
        used = {
            each for name in _mentions(statement) if name.isidentifier() for each in _definitions(tests, path, name)
        }
        waiting += used - seen
        seen |= used
    return frozenset(_text(statement) for _, statement in seen)


def comparable_tests(tests: Path, suite: str) -> set[tuple[str, frozenset[str]]]:
    """Returns the name and the code of the suite's tests. `tests` is a release's folder, and must not change."""
    return {
        (f"{file.relative_to(tests)}::{name}", code)
        for file in (tests / suite).glob("test_*.py")
        for name, test in _tests(file)
        if (code := _code(tests, file, test))
    }
