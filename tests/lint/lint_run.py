"""Runs the programs of lint.py, and tells their findings from their own failures."""

import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SECONDS_MAX = 1800


class CannotCheck(Exception):
    """A check did not take place. This never counts as a pass."""


def run(
    command: Sequence[str | Path],
    folder: Path,
    statuses: Sequence[int] = (0,),
    environment: Mapping[str, str] | None = None,
) -> subprocess.CompletedProcess[str]:
    """Raises CannotCheck unless the program ends with one of `statuses`."""
    name = Path(command[0]).name
    try:
        done = subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, errors="replace", timeout=SECONDS_MAX
        )
    except (OSError, subprocess.TimeoutExpired) as failure:
        raise CannotCheck(f"{name} could not run: {failure}") from None
    if done.returncode not in statuses:
        raise CannotCheck(f"{name} failed with exit code {done.returncode}:\n{done.stdout}{done.stderr}".strip())
    return done


def findings_of(command: Sequence[str | Path], folder: Path, statuses: Sequence[int] = (1,)) -> list[str]:
    """The output of a tool that ends with 0 if it finds nothing, and otherwise with one of `statuses`."""
    done = run(command, folder, (0, *statuses))
    if done.returncode == 0:
        return []
    lines = (done.stdout + done.stderr).strip().splitlines()
    if not lines:
        raise CannotCheck(f"{Path(command[0]).name} failed with exit code {done.returncode} and no message.")
    return lines
