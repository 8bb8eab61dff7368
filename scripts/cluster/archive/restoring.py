"""What --at adds to the steps of cluster/backup.py, in all three ways to start a cluster."""

from __future__ import annotations

import contextlib
import json
import re
import shutil
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from cluster import dumps, own_files
from cluster.archive import options, state
from cluster.archive.tool import PastState, Tool, system_of
from cluster.guard.archive.progress import DAMAGED, PREDECESSORS, TEXT, Progress
from cluster.postgres import DATABASE
from cluster.spare_standby import FAILURES
from first_start.check import PREFIX
from first_start.state import FirstStart

CONTINUE = "If that cluster is lost, start a new one with --at now"
# Neither an expiry nor the check of a first start is a client's write. One that the log has dropped matches no change.
LAST_WRITE = f"""SET statement_timeout = '50s';
(SELECT position, version FROM armazem_changes WHERE NOT (removed AND expires_at_ms IS NOT NULL)
 AND position('{PREFIX}' IN key) <> 1 ORDER BY position DESC LIMIT 1)
UNION ALL SELECT 0, '' FROM armazem_meta WHERE name = 'changes' AND number > 0 ORDER BY 1 DESC LIMIT 1"""


def check_before_start(tool: Tool, earlier: Mapping[str, str], restores: bool) -> None:
    """`earlier` are the settings of the last start. An archive that is in use never keeps its cluster from starting."""
    is_new = FirstStart(tool.data).needs_check() or not system_of(tool.data)
    is_changed = earlier.get(options.ARCHIVE) != tool.place.url
    if (is_new and not restores) or (is_changed and not is_new):
        tool.require_own_or_empty(CONTINUE)


def past_state(
    tool: Tool, at: float | None, primary: dumps.Server | None, will_write: bool = True
) -> contextlib.AbstractContextManager[PastState]:
    """A running primary first sends its last writes."""
    if primary is not None and not state.catch_up(primary):
        print("warning: the archive lacks the last writes of this cluster; its status says why.", flush=True)
    return tool.past_state(at, will_write, partial(report_damage, primary))


def report_damage(primary: dumps.Server | None, label: str) -> None:
    """The primary's guard then stops counting on that full copy, and makes a new one."""
    remedy = "Repeat this where its cluster runs, so that it is replaced."
    if primary is not None and re.fullmatch(r"[\w-]+", label):
        with contextlib.suppress(*FAILURES):
            primary.sql(f"CREATE TABLE IF NOT EXISTS {DAMAGED} (label text); INSERT INTO {DAMAGED} VALUES ('{label}');")
            remedy = "The cluster replaces it."
    print(f"warning: the full copy {label} or its log is damaged. {remedy}", flush=True)


def has_records(server: dumps.Server) -> bool:
    return bool(server.sql("SELECT to_regclass('armazem_records')", DATABASE).strip())


def confirm(server: dumps.Server, file: Path, past: PastState | None) -> bool:
    """Returns false if there is nothing to restore."""
    if past is None:
        own_files.allow_cancel(f"Replacing the data with {file}. This undoes all writes that it lacks.")
    elif past.is_newest:
        if Progress.parse(server.sql(f"SELECT {TEXT}").strip()).has_made(past.run, past.round):
            print("Nothing is restored: this cluster has all that its archive has. To replace its data, name a time.")
            return False
    elif has_records(server):
        local = time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(past.time))
        own_files.allow_cancel(
            f"Going back to {past}, which is {local}. This undoes all later writes, also queued ones."
        )
    return True


def refuse_other_writes(server: dumps.Server, past: PastState | None, staging: str) -> None:
    """The newest state replaces only data whose last write is among its own changes. No clock is asked."""
    if past is None or not past.is_newest:
        return
    with contextlib.suppress(*FAILURES):
        last_write = server.sql(LAST_WRITE, DATABASE).strip() if has_records(server) else ""
        if not last_write:
            return
        position, version = last_write.split("|")
        same = f"SELECT 1 FROM armazem_changes WHERE position = {int(position)} AND version = '{version}'"
        if server.sql(same, staging).strip():
            return
    named = datetime.fromtimestamp(past.named, UTC).isoformat(timespec="milliseconds")
    raise RuntimeError(
        f"this cluster may have writes that the archive lacks, so nothing is restored. To undo them, use --at {named}"
    )


def write_backup(tool: Tool, at: float | None, primary: dumps.Server | None, reader: dumps.Server, file: Path) -> None:
    dumps.require_new(file)
    with past_state(tool, at, primary, will_write=False) as past, dumps.new_file(reader, file) as descriptor:
        with past.file.open("rb") as source, open(descriptor, "wb", closefd=False) as target:
            shutil.copyfileobj(source, target)
    print(f"Wrote and checked {file} ({file.stat().st_size:,} bytes). It has {past}.")


def permission_to_continue(past: PastState) -> str:
    """Returns statements for the transaction that swaps the databases. The identifiers of clusters are digits."""
    clusters = json.dumps(past.predecessors)
    create = f"CREATE TABLE {PREDECESSORS} AS SELECT '{clusters}'::json AS clusters;"
    return f"DROP TABLE IF EXISTS {PREDECESSORS}; {create}" if past.predecessors else ""
