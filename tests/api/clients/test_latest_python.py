"""The Python library and examples/python on the latest Python. The other tests run them on Debian's."""

import re
import subprocess
from collections.abc import Callable

import pytest

from support.commands import url_of
from support.server import ROOT, Server, child_environment
from support.wait import SCALE

PYTHON = "python3.15"


def printed_by(*arguments: str) -> list[str]:
    """A deprecated call fails the test."""
    done = subprocess.run(
        [PYTHON, "-B", "-W", "error::DeprecationWarning", *arguments],
        env=child_environment({"PYTHONPATH": str(ROOT / "clients/python/src")}),
        capture_output=True,
        text=True,
        timeout=120 * SCALE,
    )
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines()


@pytest.mark.parametrize("document", ["clients/python/README.md", "docs/use/clients.md", "docs/use/recipes.md"])
def test_the_library(start_server: Callable[[], Server], document: str) -> None:
    page = (ROOT / document).read_text("utf-8").replace("http://127.0.0.1:8000", url_of(start_server()))
    code = "\n".join(re.findall(r"^```python\n(.*?)^```$", page, re.MULTILINE | re.DOTALL))
    expected = re.findall(r"print\(.*\)  # (.+)", code)
    assert expected and printed_by("-c", code) == expected


def test_the_example(start_server: Callable[[], Server]) -> None:
    lines = printed_by(str(ROOT / "examples/python/store.py"), url_of(start_server()))
    assert {"get: Olá", "delete: 204", "event: delete example/python/greeting"} <= set(lines)
