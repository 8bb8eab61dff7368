"""The value of --at. The host of containers has no `armazem`, so this cannot ask src/app/restore_point.cc."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import re
import time
from datetime import date, datetime, timedelta

from arguments import not_empty
from cluster.archive.options import UNIT_SECONDS
from cluster.guard.archive.records import utc

AGO = re.compile(r"(\d{1,9}) ?([smhdw]|(?:sec|second|min|minute|hour|day|week)s?) ago")
CLOCKS = ("%H:%M", "%H:%M:%S", "%H:%M:%S.%f")
DATES = ("%Y-%m-%dt{}", "%Y-%m-%d {}", "%a %Y-%m-%d {}", "%d %b %Y {}", "%a %b %d {} %Y")
ZONES = ("", "%z", " %z")


def add_option(parser: argparse.ArgumentParser, text: str) -> None:
    examples = "now, 2026-12-29T14:03:00Z, '2026-12-29 14:03' or '10 minutes ago'"
    parser.add_argument("--at", type=not_empty, metavar="TIME", help=f"{text}: {examples}")


def on_calendar(words: str, now: float) -> float | None:
    today = date.fromtimestamp(now)
    words = re.sub(r"^(?=\d\d?:)", "today ", words)
    words = words.replace("today", str(today)).replace("yesterday", str(today - timedelta(days=1)))
    words = re.sub(r"z$|utc|gmt", "+0000", words)
    words = re.sub(r"(?<=\.\d{6})\d+", "", words)
    words = re.sub(r"(:.*[+-]\d\d)$", r"\g<1>00", words)
    if of_syslog := re.fullmatch(r"([a-z]{3}) (\d\d?) (\d\d:\S+)", words):
        year = today.year - (today.month == 1 and of_syslog[1] != "jan")
        words = f"{of_syslog[2]} {of_syslog[1]} {year} {of_syslog[3]}"
    for day, clock, zone in itertools.product(DATES, CLOCKS, ZONES):
        with contextlib.suppress(ValueError, OverflowError):
            return datetime.strptime(words, day.format(clock + zone)).timestamp()
    return None


def parse(text: str, now: float | None = None) -> float | None:
    """Returns Unix time, or None for the newest state."""
    now, words = now or time.time(), " ".join(text.lower().split())
    if words in ("now", "latest"):
        return None
    seconds: float | None
    if ago := AGO.fullmatch(words):
        seconds = max(0, now - int(ago[1]) * UNIT_SECONDS[ago[2][0]])
    elif unix := re.fullmatch(r"@?(\d{10})(?:\.(\d+)|(\d{3}))?", words):
        seconds = float(f"{unix[1]}.{unix[2] or unix[3] or 0}")
    else:
        seconds = on_calendar(words, now)
    if seconds is None:
        raise ValueError(f"'{text}' is not a time; write 2026-12-29T14:03:00Z, '2026-12-29 14:03' or '10 minutes ago'.")
    if seconds > now:
        raise ValueError(f"'{text}' is in the future; it is now {utc(now)}.")
    return seconds


def of_options(options: argparse.Namespace) -> float | None:
    """It reads --at of ./start.sh."""
    if options.at is None:
        return None
    for name in "restore", "status", "rolling_restart", "enable_checksums", "only":
        if getattr(options, name, None):
            raise ValueError(f"--at cannot go with --{name.replace('_', '-')}; leave one of them out.")
    return parse(options.at)
