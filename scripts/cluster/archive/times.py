"""The value of --at. The host of containers has no `armazem`, so this cannot ask src/app/restore_point.cc."""

from __future__ import annotations

import argparse
import re
import time
from datetime import date, datetime, timedelta

from arguments import not_empty
from cluster.archive.options import UNIT_SECONDS
from cluster.guard.archive.records import utc

AGO = re.compile(r"(\d{1,9}) ?([smhdw]|(?:sec|second|min|minute|hour|day|week)s?) ago")


def add_option(parser: argparse.ArgumentParser, text: str) -> None:
    examples = "now, 2026-12-29T14:03:00Z, '2026-12-29 14:03' or '10 minutes ago'"
    parser.add_argument("--at", type=not_empty, metavar="TIME", help=f"{text}: {examples}")


def on_calendar(words: str, now: float) -> float | None:
    today = date.fromtimestamp(now)
    words = re.sub(r"^(?=\d\d?:)", "today ", words)
    words = words.replace("today", str(today)).replace("yesterday", str(today - timedelta(days=1)))
    words = re.sub(r" ?(z|utc)$", "+00", words).replace(" +", "+").replace(" -", "-")
    words = re.sub(r" (?=\d:)", " 0", words)
    try:
        return datetime.fromisoformat(words).timestamp() if re.match(r"\d{4}-\d\d-\d\d[t ]\d\d:", words) else None
    except (ValueError, OverflowError):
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
