"""Reads an archive for the start scripts, as PostgreSQL's user or in its container. It never writes to the archive.

The first line of the input is a request in JSON (scripts/cluster/archive/tool.py), and the output is the answer. The
process ends with its input.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import threading
import time
from pathlib import Path
from typing import Any

from ..users import become
from . import extraction, records
from .records import GUIDE, ROUND_SECONDS, Record
from .repository import Place, Repository

# A running owner writes its record within this time, also if it has a failover just then.
SILENCE_SECONDS = 3 * ROUND_SECONDS


def only_owner(clusters: dict[str, Record]) -> str:
    owners = records.owners(clusters)
    if not owners:
        raise OSError("it is empty; check its address")
    if len(owners) > 1:
        raise OSError(f"several clusters have used it at once: {records.describe(clusters, owners)}; see {GUIDE}")
    return owners[0]


def require_silence(owner: Repository, record: Record) -> None:
    if time.time() - record.seen_at > extraction.CLOCKS_DIFFER_SECONDS_MAX:
        return
    extraction.tell(f"Watching for {SILENCE_SECONDS} s whether the archive's cluster still runs …")
    end = time.monotonic() + SILENCE_SECONDS
    while time.monotonic() < end:
        time.sleep(2)
        if records.read(owner) != record:
            raise OSError(f"it belongs to another cluster, which is running. For a drill or a copy, see {GUIDE}")


def answer(request: dict[str, Any], damaged: list[str]) -> dict[str, Any]:
    repository = Repository(Place(**request["place"]), Path(request["scratch"]), request["system"])
    repository.require_directory("-w" if request["will_write"] else "-r")
    clusters = records.of_all(repository)
    is_foreign = bool(clusters) and repository.system not in clusters
    if "dump" not in request:
        return {"owners": records.describe(clusters, records.owners(clusters)) if is_foreign else ""}
    if repository.system not in clusters:
        repository = repository.of(only_owner(clusters))
    system, named, copies = extraction.choose(repository, clusters, request["at"])  # It refuses before the wait.
    if is_foreign and request["will_write"]:
        require_silence(repository, clusters[repository.system])
    record = clusters[system]
    replay = extraction.Replay(repository.of(system), record, request["at"], Path(request["programs"]))
    return {
        "time": replay.dump(copies, repository.scratch / request["dump"], damaged),
        "named": named,
        "run": record.run,
        "round": record.round,
        "predecessors": {name: each.seen_at for name, each in clusters.items() if is_foreign},
    }


def end_with_input() -> None:
    os.read(0, 1)
    os.kill(os.getpid(), signal.SIGTERM)


def main() -> None:
    request = json.loads(sys.stdin.readline())
    if request["user"]:
        become(request["user"])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    threading.Thread(target=end_with_input, daemon=True).start()
    damaged: list[str] = []
    try:
        result = answer(request, damaged)
    except (OSError, RuntimeError) as error:
        result = {"error": str(error)}
    print(json.dumps({**result, "damaged": damaged}))


if __name__ == "__main__":
    main()
