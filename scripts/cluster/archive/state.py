"""Asks the nodes of PostgreSQL how far the archive reaches, for the status and before a stop or a restore."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from cluster.archive.options import ARCHIVE, is_set
from cluster.dumps import Server
from cluster.guard.archive.progress import NOW, TEXT, UNSEEN, WANTED, Progress
from cluster.guard.archive.records import GUIDE, utc
from cluster.redundancy import Risk
from cluster.spare_standby import FAILURES, has_session

LAG_SECONDS_MAX = 60  # It is that of the alert ArmazemArchiveBehind.
STATE = f"SELECT pg_is_in_recovery(), {has_session(UNSEEN)}, {NOW}, {TEXT}"
CATCH_UP = f"""SET application_name = '{WANTED}'; SET statement_timeout = '%ds';
DO $$ DECLARE asked float8 := {NOW}; BEGIN
  WHILE (({TEXT}::json->>'until')::float8 BETWEEN asked AND {NOW}
         AND ({TEXT}::json->>'is_restorable')::bool) IS NOT TRUE LOOP
    PERFORM pg_sleep(0.1);
    COMMIT;
  END LOOP;
END $$"""
STOP_SECONDS, START_SECONDS = 15, 45
UNSENT = "warning: the archive may lack the last writes, so keep the cluster's disks."


def catch_up(primary: Server | None, seconds: int = STOP_SECONDS) -> bool:
    """Returns true once every write from before the call can be restored."""
    if primary is not None:
        with contextlib.suppress(*FAILURES):
            primary.sql(CATCH_UP % seconds)
            return True
    return False


def degraded(cause: str, remedy: str = f"See {GUIDE}") -> Risk:
    return Risk("degraded", "archive", cause, remedy)


def of_progress(progress: Progress, now: float, values: Mapping[str, str]) -> list[Risk]:
    if ARCHIVE not in values and progress.until is not None:
        return [degraded(f"the setting {progress.url} is gone", "Give it again, or set archive to none")]
    if not is_set(values):
        return []
    if progress.url != values[ARCHIVE] or progress.until is None:
        return [degraded("the primary has not begun to use it")]
    lag = max(0, round(now - progress.until))
    found = [degraded(progress.problem)] if progress.problem else []
    if not progress.is_restorable:
        found.append(degraded(f"new writes cannot be restored until a full copy is complete; lag {lag} s"))
    elif lag > LAG_SECONDS_MAX:
        found.append(degraded(f"it lacks the writes after {utc(progress.until)}; lag {lag} s"))
    notes = [] if found else [f"it restores the times from {utc(progress.oldest)} on; lag {lag} s"]
    notes += [f"it has a gap between {utc(first)} and {utc(last)}" for first, last in progress.gaps]
    return found + [Risk("note", "archive", note, "", is_by_design=True) for note in notes]


def risks(nodes: Mapping[str, Server], values: Mapping[str, str]) -> list[Risk]:
    """Other checks report a node that does not answer."""
    found = []
    of_primary = [Risk("unknown", "archive", "no primary answers", "")] * bool(nodes and is_set(values))
    for name, node in nodes.items():
        with contextlib.suppress(*FAILURES):
            is_standby, is_unseen, now, text = node.sql(STATE).strip().split("|", 3)
            if is_standby == "f":
                of_primary = of_progress(Progress.parse(text), float(now), values)
            elif is_unseen == "t" and is_set(values):
                found.append(degraded(f"{name} does not reach it, and needs it after a failover", "See its log"))
    return of_primary + found


def print_after_start(primary: Server | None, values: Mapping[str, str]) -> None:
    if primary is not None:
        if is_set(values):
            catch_up(primary, START_SECONDS)
        for risk in risks({"primary": primary}, values):
            print(risk)
