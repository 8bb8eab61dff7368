"""Scripts write their own section of bench/RESULTS.md. The manual rounds those figures, and the README quotes it."""

import argparse
import re
import subprocess
import sys

import pytest

from faults.report import Report
from support.server import ROOT, binary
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
    version = subprocess.check_output([binary(), "--version"], text=True, timeout=60 * SCALE).split()[1]
    assert f"` with Armazém {version} on " in text
    assert not re.search(r"Old|\d{4}-\d\d-\d\d|commit|[Tt]arget", text)


def test_a_script_appends_a_section_that_is_missing(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(BEFORE)
    text = run("transfer.py", page)
    assert text.startswith(BEFORE + "\n## Export and import\n\nMeasured by `bench/transfer.py ")
    assert "| `import` |" in text
    assert not re.search(r"\d{4}-\d\d-\d\d|commit|[Tt]arget", text)


def report_of_a_campaign(path, verdict):
    report = Report(argparse.Namespace(report=path, minutes=20, seed=7))
    report.lines.close()
    report.faults = [{"kind": kind, "recovery": seconds, "whole": 30} for kind, seconds in (("quick", 1), ("slow", 9))]
    report.outage("the primary is lost", 3)
    report.verdict = verdict
    report.write()
    return path


def test_recovery_times_come_only_from_a_good_campaign(tmp_path):
    def convert(verdict):
        report = report_of_a_campaign(tmp_path / "report.md", verdict)
        command = [sys.executable, ROOT / "bench/recovery.py", report, "--out", page]
        return subprocess.run(command, capture_output=True, text=True, timeout=60 * SCALE, check=False)

    page = tmp_path / "page.md"
    assert "has failed" in convert("8 files: 10 violations, 0 time-outs").stderr
    assert not page.exists()
    assert convert("8 files: 0 violations, 0 time-outs").returncode == 0
    text = page.read_text("utf-8")
    assert "| the primary is lost | 1 | 3.0 |" in text and "| slow | 1 | 9.0 |" in text
    assert not re.search(r"quick|\d{4}-\d\d-\d\d", text)


def test_the_rates_of_the_manual_are_rounded_results():
    def rates_in_tables(page):
        cells = re.findall(r"(?<=\| )\d{1,3}(?:,\d{3})+(?= [|(])", (ROOT / page).read_text("utf-8"))
        return {int(cell.replace(",", "")) for cell in cells}

    rounded = {round(rate, 2 - len(str(rate))) for rate in rates_in_tables("bench/RESULTS.md")}
    shown = rates_in_tables("docs/reference/performance.md")
    assert shown
    assert shown - rounded == set()


@pytest.mark.parametrize("readme", ["README.md", "README.pt.md"])
def test_the_readme_quotes_the_page(readme):
    quoted = re.findall(r"\*\*(\d[\d, ]*\d) [^*]*/s\b", (ROOT / readme).read_text("utf-8"))
    measured = re.findall(r"\d[\d,]*\d", (ROOT / "docs/reference/performance.md").read_text("utf-8"))
    assert quoted
    assert {re.sub(r"\D", "", rate) for rate in quoted} <= {rate.replace(",", "") for rate in measured}
