"""The texts around the check, and after a start that has failed."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from cluster.front import Front
from first_start.check import PREFIX, check
from first_start.state import FirstStart


def check_once(
    first: FirstStart, port: int, redis_port: int = 0, front: Front | None = None, api_key: str = ""
) -> None:
    """Checks a system that has not passed yet. Raises CheckFailed."""
    if not first.needs_check():
        return
    front = front or Front({})
    api_key = api_key or os.environ.get("ARMAZEM_API_KEY", "").strip()
    if front.has_keys and not api_key:
        first.stores_writes()  # Clients may use it from now on.
        print(
            f"  not checked: that needs a key in ARMAZEM_API_KEY that may read, write and delete {PREFIX}", flush=True
        )
        return
    print("  checking through NGINX …", flush=True)
    check(port, first.stores_writes, redis_port, front.access(api_key))
    first.passed()
    print(
        "  check passed: write, read, conditional write, list, watch" + (", Redis port" if redis_port else ""),
        flush=True,
    )


def log_end(source: str, lines: Iterable[str]) -> str:
    shown = [f"  | {line}" for line in lines] or ["  | (empty)"]
    return "\n".join([f"The last lines of {source}:", *shown])


def store_changed(before: str, data: Path) -> str:
    return f"  the store '{before}' never passed its check; stopping it. Its files stay in {data}."


@dataclass
class Commands:
    """How the user starts and stops a system."""

    start: list[str]  # with the option for Patroni
    stop: list[str]
    data: Path
    default_data: Path
    unsaved: list[str]  # options that the data directory does not remember
    saved: list[str]  # those that it does

    def for_patroni(self, may_change_store: bool) -> str:
        """Advice whose last line is a command that works in the present state, and that deletes nothing."""
        here = [] if self.data == self.default_data else ["--data", str(self.data)]
        if may_change_store:
            start = shlex.join([*self.start, *here, *self.unsaved])
            return f"To use PostgreSQL on three nodes as the store instead:\n  {start}"
        start = shlex.join([*self.start, "--data", f"{self.data}-patroni", *self.saved, *self.unsaved])
        return (
            f"To start an empty system on PostgreSQL instead (the data in {self.data} stays there):\n"
            f"  {shlex.join([*self.stop, *here])} && {start}"
        )
