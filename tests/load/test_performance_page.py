"""Scripts write their own section of docs/performance.md, and the README quotes only figures of that page."""

import re
import subprocess
import sys

import pytest

from support.server import ROOT
from support.wait import SCALE

BEFORE = "# Performance\n\nBy hand.\n\n## Lists\n\nOld.\n\n### A part\n\nOld, too.\n\n## Other\n\nStays.\n"


def run(script, page):
    """Runs the script with so few keys that it only shows whether it works. Returns the page."""
    command = [sys.executable, ROOT / "bench" / script, "--keys", "1000", "--out", page]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120 * SCALE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return page.read_text("utf-8")


def test_a_script_replaces_only_its_section(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(BEFORE)
    text = run("list.py", page)
    assert text.startswith("# Performance\n\nBy hand.\n\n## Lists\n\nMeasured by `bench/list.py --keys 1000 --out …/")
    assert text.endswith("\n\n## Other\n\nStays.\n")
    assert "| keys only |" in text
    assert not re.search(r"Old|\d{4}-\d\d-\d\d|commit|[Tt]arget", text)


def test_a_script_appends_a_section_that_is_missing(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(BEFORE)
    text = run("transfer.py", page)
    assert text.startswith(BEFORE + "\n## Export and import\n\nMeasured by `bench/transfer.py ")
    assert "| `import` |" in text
    assert not re.search(r"\d{4}-\d\d-\d\d|commit|[Tt]arget", text)


@pytest.mark.parametrize("readme", ["README.md", "README.pt.md"])
def test_the_readme_quotes_the_page(readme):
    quoted = re.findall(r"\*\*(\d[\d, ]*\d) [^*]*/s\b", (ROOT / readme).read_text("utf-8"))
    measured = re.findall(r"\d[\d,]*\d", (ROOT / "docs/performance.md").read_text("utf-8"))
    assert quoted
    assert {re.sub(r"\D", "", rate) for rate in quoted} <= {rate.replace(",", "") for rate in measured}
