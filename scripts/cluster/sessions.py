"""APIs and workers must leave room in PostgreSQL's max_connections, or no start could undo their settings."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping

MAX_CONNECTIONS = 200  # The templates in deploy/postgres have the same.
RESERVE = 20  # These are for Patroni, the guard, migrations, backups and people.
STORE_CONNECTIONS = 4  # This is the program's default.
# It has the most sessions that each process opens, by its name.
Sessions = Mapping[str, int]


def of_processes(values: Mapping[str, str], threads: Mapping[str, int], cores: int, has_stand_in: bool) -> Sessions:
    """`threads` has the default of each process. The program refuses values that are neither numbers nor `auto`."""

    def number(name: str, default: int, auto: int) -> int:
        text = values.get(name, str(default))
        return (int(text) if text.isdecimal() else 0) or auto

    pool = number("store-connections", STORE_CONNECTIONS, STORE_CONNECTIONS)
    sessions = {name: pool + number("threads", default, cores) + 1 for name, default in threads.items()}
    return sessions | {"stand-in": max(sessions.values(), default=0) * has_stand_in}


def require_room(wanted: Sessions, saved: Sessions, ask_running: Callable[[str], str] | None = None) -> None:
    """`ask_running` runs SQL on a running cluster, whose old and new processes overlap during the change.

    Settings that need no more than the saved ones always pass, so an existing cluster can start and shrink.
    """
    old = saved if ask_running else {}
    need, limit = sum(max(wanted.get(name, 0), old.get(name, 0)) for name in {*wanted, *old}), MAX_CONNECTIONS
    if need <= sum(saved.values()):
        return
    with contextlib.suppress(RuntimeError):  # The store may be down.
        limit = int(ask_running("SHOW max_connections")) if ask_running else limit
    if need + RESERVE > limit:
        fits_later = sum(wanted.values()) + RESERVE <= limit
        remedy = "stop the cluster first" if fits_later else "use fewer processes, store-connections or threads"
        raise ValueError(
            f"these settings need up to {need + RESERVE} sessions ({need} for APIs and workers, {RESERVE} in reserve), "
            f"and PostgreSQL's max_connections is {limit}; {remedy}."
        )
