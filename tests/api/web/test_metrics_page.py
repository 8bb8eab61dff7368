"""docs/reference/metrics.md lists the metrics that the program has."""

import re

from metrics_page import PAGE, current_page
from support.server import ROOT

# A name in the sources. Without the suffixes of a histogram's series, which the console reads.
NAME = re.compile(r'"((?:armazem|process)_[a-z_]+?)(?:_sum|_count|_bucket)?"')


def test_the_page_is_current():
    assert PAGE.read_text("utf-8") == current_page(), "run python3 tests/api/web/metrics_page.py"


def test_no_metric_of_the_sources_is_missing():
    """Finds metrics that need a setting with which metrics_page.py does not start the program."""
    sources = [path for path in (ROOT / "src").rglob("*") if path.suffix in (".h", ".cc") and "_test" not in path.stem]
    sources.remove(ROOT / "src/resp/session_commands/info.cc")  # The fields of INFO look like metrics.
    code = re.sub(r"(?m)^ *//.*", "", "\n".join(path.read_text("utf-8") for path in sources))
    declared = set(NAME.findall(code))
    assert declared == set(re.findall(r"^\| `(\w+)` \|", PAGE.read_text("utf-8"), re.MULTILINE))
