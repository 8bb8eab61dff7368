"""A newcomer finds every folder of tests in one table."""

import re

from support.server import ROOT


def test_the_table_has_every_folder() -> None:
    table = (ROOT / "tests/README.md").read_text().partition("## Folders")[2].partition("\n## ")[0]
    folders = {path.name for path in ROOT.glob("tests/[a-z]*") if path.is_dir()}
    assert set(re.findall(r"^\| \[?`(\w+)/`", table, re.MULTILINE)) == folders
    [listed] = re.findall(r"(?m)^folders=\((.*)\)", (ROOT / "tests/support/ci/steps.sh").read_text())
    assert set(listed.split()) == folders
