"""What --at adds to the steps of cluster/backup.py, in all three ways to start a cluster."""

from __future__ import annotations

import contextlib
import json
import shutil
from collections.abc import Mapping
from pathlib import Path

from cluster import dumps
from cluster.archive import options, state
from cluster.archive.tool import PastState, Tool, system_of
from cluster.guard.archive.progress import PREDECESSORS
from first_start.state import FirstStart

CONTINUE = "If that cluster is lost, start a new one with --at now"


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
    return tool.past_state(at, will_write)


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
