"""The last step of every kind of start: `armazem migrate --finish`, if the store needs it."""

from __future__ import annotations

import argparse
import subprocess
import sys
from collections.abc import Mapping, Sequence

from cluster.armazem import MIGRATE_SECONDS, binary
from cluster.component import base_environment

# `armazem migrate` prints this while an upgrade is unfinished. Releases without that option never do.
REMINDER = "armazem migrate --finish"


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--no-finish",
        action="store_true",
        default=None,
        help="do not finish an upgrade with this start, so that you can go back to the earlier release",
    )


def _run(command: Sequence[str], environment: Mapping[str, str]) -> tuple[bool, str]:
    """Whether it succeeded, and its output."""
    try:
        done = subprocess.run(
            [*command, "--log-format", "text", "--log-level", "error"],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            timeout=MIGRATE_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return False, f"armazem migrate did not end within {MIGRATE_SECONDS} s"
    return done.returncode == 0, done.stdout.strip()


def finish(migrate: Sequence[str], environment: Mapping[str, str], postponed_because: str | None) -> None:
    """`migrate` is the command `armazem migrate`. A failure is only a warning, because the cluster serves."""
    succeeded, output = _run(migrate, environment)
    if not succeeded:
        print(f"warning: cannot tell whether an upgrade is left to finish: {output}", file=sys.stderr)
        return
    if REMINDER not in output:
        return
    if postponed_because:
        print(f"  The upgrade is not finished, because {postponed_because}.", flush=True)
        return
    succeeded, output = _run([*migrate, "--finish"], environment)
    if succeeded:
        print("  The upgrade is finished. Earlier releases refuse this store from now on.", flush=True)
    else:
        print(f"warning: the upgrade is not finished; the next start tries again.\n{output}", file=sys.stderr)


def finish_store(url: str, postponed_because: str | None) -> None:
    """With the program of this machine."""
    finish([binary(), "migrate"], {**base_environment(), "ARMAZEM_STORE": url}, postponed_because)


def postponed_by(options: argparse.Namespace) -> str | None:
    return "--no-finish was given" if options.no_finish else None
