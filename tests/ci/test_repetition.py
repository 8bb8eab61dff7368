"""A test counts as repeated only if nothing that decides its outcome has changed."""

from pathlib import Path

import pytest

from released.repetition import comparable_tests

FILES = {
    "support/server.py": "class Server: seconds = 20",
    "support/cases.py": "LIMIT = 16\nUNUSED = 1\ndef draw(): return LIMIT",
    "support/tables.py": "ROWS = ['a']",
    "http/test_a.py": """
import pytest
from support import tables
from support.cases import draw
from support.server import ROOT, Server
@pytest.fixture(autouse=True)
def clean(): return 'clean'
@pytest.fixture
def filled(): return Server('filled')
def test_draw(): assert draw()
def test_rows(): assert tables.ROWS
def test_filled(filled): pass  # a comment
def test_readme(): assert ROOT
class TestClass:
    size = 5
    def test_one(self): assert 'one'
    def test_two(self): assert 'two'
""",
}
COMPARABLE = {"test_draw", "test_rows", "test_filled", "test_one", "test_two"}


@pytest.mark.parametrize(
    ("old", "new", "changed"),
    [
        ("a comment", "another", set()),
        ("def test_draw", "@pytest.mark.slow\ndef test_draw", set()),
        ("seconds = 20", "seconds = 60", set()),
        ("UNUSED = 1", "UNUSED = 2", set()),
        ("def test_draw", "@pytest.mark.skip\ndef test_draw", {"test_draw"}),
        ("LIMIT = 16", "LIMIT = 256", {"test_draw"}),
        ("['a']", "['b']", {"test_rows"}),
        ("'filled'", "'empty'", {"test_filled"}),
        ("'one'", "'1'", {"test_one"}),
        ("size = 5", "size = 6", {"test_one", "test_two"}),
        ("'clean'", "'dirty'", COMPARABLE),
    ],
)
def test_a_change_affects_the_tests_that_depend_on_it(old: str, new: str, changed: set[str], tmp_path: Path) -> None:
    for name, text in FILES.items():
        for release, content in ("before", text), ("after", text.replace(old, new)):
            (tmp_path / release / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / release / name).write_text(content)
    same = comparable_tests(tmp_path / "before", "http") & comparable_tests(tmp_path / "after", "http")
    assert {name.rpartition("::")[2] for name, _ in same} == COMPARABLE - changed
