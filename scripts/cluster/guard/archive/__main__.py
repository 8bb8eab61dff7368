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
CLOCKS_DIFFER_SECONDS_MAX = 600


def only_owner(clusters: dict[str, Record]) -> str:
    owners = records.owners(clusters)
    if not owners:
        raise OSError("it is empty; check its address")
    if len(owners) > 1:
        raise OSError(f"several clusters have used it at once: {records.describe(clusters, owners)}; see {GUIDE}")
    return owners[0]


def require_silence(owner: Repository, record: Record) -> None:
    if time.time() - record.seen_at > CLOCKS_DIFFER_SECONDS_MAX:
        return
    extraction.tell(f"Watching for {SILENCE_SECONDS} s whether the archive's cluster still runs …")
    end = time.monotonic() + SILENCE_SECONDS
    while time.monotonic() < end:
        time.sleep(2)
        if records.read(owner) != record:
            raise OSError(f"it belongs to another cluster, which is running. For a drill or a copy, see {GUIDE}")


def answer(request: dict[str, Any]) -> dict[str, Any]:
    repository = Repository(Place(**request["place"]), Path(request["scratch"]), request["system"])
    repository.require_directory("-w" if request["will_write"] else "-r")
    clusters = records.of_all(repository)
    is_foreign = bool(clusters) and repository.system not in clusters
    if "dump" not in request:
        return {"owners": records.describe(clusters, records.owners(clusters)) if is_foreign else ""}
    if repository.system not in clusters:
        repository = repository.of(only_owner(clusters))
    extraction.choose(repository, clusters, request["at"])  # A wrong time is refused before the wait.
    if is_foreign and request["will_write"]:
        require_silence(repository, clusters[repository.system])
    file = repository.scratch / request["dump"]
    at = extraction.dump(repository, clusters, request["at"], Path(request["programs"]), file)
    return {"time": at, "predecessors": {name: each.seen_at for name, each in clusters.items() if is_foreign}}


def end_with_input() -> None:
    os.read(0, 1)
    os.kill(os.getpid(), signal.SIGTERM)


def main() -> None:
    request = json.loads(sys.stdin.readline())
    if request["user"]:
        become(request["user"])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    threading.Thread(target=end_with_input, daemon=True).start()
    try:
        print(json.dumps(answer(request)))
    except (OSError, RuntimeError) as error:
        print(json.dumps({"error": str(error)}))


if __name__ == "__main__":
    main()
