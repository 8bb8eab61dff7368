"""docs/use/recipes.md: its examples, in order and against one server, print what their comments say."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support.commands import url_of
from support.server import ROOT, binary, child_environment
from support.wait import SCALE


@pytest.mark.parametrize(
    "language, program, comment", [("python", sys.executable, r"print\(.*\)  # (.+)"), ("sh", "sh", r"  # (.+)")]
)
def test_recipes(start_server, language, program, comment):
    url = url_of(start_server())
    page = (ROOT / "docs/use/recipes.md").read_text("utf-8").replace("http://127.0.0.1:8000", url)
    code = "\n".join(re.findall(rf"^```{language}\n(.*?)^```$", page, re.MULTILINE | re.DOTALL))
    variables = {
        "ARMAZEM_URL": url,
        "PATH": f"{Path(binary()).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT / "clients/python/src"),
    }
    done = subprocess.run(
        [program, "-c", code], env=child_environment(variables), capture_output=True, text=True, timeout=120 * SCALE
    )
    expected = re.findall(comment, code)
    assert expected and (done.returncode, done.stderr, done.stdout.splitlines()) == (0, "", expected)
