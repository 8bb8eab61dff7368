#!/usr/bin/env python3
"""Writes the section 'Recovery after faults' of bench/RESULTS.md from the report of a fault campaign.

./test.sh random/faults --minutes 20 --report REPORT && bench/recovery.py REPORT
"""

import argparse
import re
import sys
from pathlib import Path

from lib import page

SLOW_SECONDS = 5


def rows_below(heading: str, report: str) -> list[list[str]]:
    """The cells of the table whose first heading begins like this."""
    table = re.search(rf"^\| {heading}.*\n.*\n((?:\|.*\n)+)", report, re.MULTILINE)
    if not table:
        raise ValueError(f"it has no table '{heading}'; the campaign must run for more than ten minutes")
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table[1].splitlines()]


def table_of(heading: str, rows: list[list[str]]) -> str:
    rows = sorted(rows, key=lambda row: float(row[3]))
    lines = [f"| {heading} | times | longest (s) |", "| --- | --- | --- |"]
    return "\n".join(lines + [f"| {row[0]} | {row[1]} | {row[3]} |" for row in rows])


def section(report: str) -> str:
    counts = re.match(r"(\d+) faults of (\d+) kinds", report)
    command = re.search(r"`(\./test\.sh random/faults .*)`", report)
    if not counts or not command:
        raise ValueError("it is not the report of a campaign")
    if "FAILED" in report or not re.search(r": 0 violations, 0 time-outs", report):
        raise ValueError("the campaign has failed")
    slow = [row for row in rows_below("fault", report) if float(row[3]) > SLOW_SECONDS]
    parts = [
        f"The [fault campaign](../docs/internals/testing.md#the-fault-campaign) on one machine had {counts[1]} faults "
        f"of {counts[2]} kinds and no violation.\nThe figures are the time until every kind of request succeeds again.",
        table_of("from this moment, without any repair", rows_below("from this moment", report)),
        f"After the end of most faults, clients are served within {SLOW_SECONDS} s. These took longer:",
        table_of("from the end of this fault", slow),
    ]
    return page.section("Recovery after faults", f"{command[1]} --report R && bench/recovery.py R", "\n\n".join(parts))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("report", type=Path)
    parser.add_argument("--out", type=Path, default=page.PAGE)
    options = parser.parse_args()
    try:
        text = section(options.report.read_text("utf-8"))
    except (OSError, ValueError) as error:
        sys.exit(f"{options.report}: {error}")
    page.write(text, options.out)


if __name__ == "__main__":
    main()
