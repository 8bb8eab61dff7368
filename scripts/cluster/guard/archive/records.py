"""Each cluster keeps one record in the archive. It says who writes, and how far the archive reaches."""

from __future__ import annotations

import json
import time
from dataclasses import asdict, dataclass, field

from .clock import Span, last_step_back
from .repository import Repository

FORMAT = 1
KEEP_SECONDS = 7 * 24 * 3600
ROUND_SECONDS = 20
OWN_ENTRIES = ("archive", "backup", "lost+found")
GUIDE = "docs/cluster/cluster-archive.md"


@dataclass
class Record:
    # The database has committed this round of a guard's run before the record names it.
    run: str = ""
    round: int = 0
    seen_at: float = 0
    timeline: int = 0
    next_segment: int = 0
    base: str = ""  # The log is whole from this copy on. It is empty during a gap.
    until: float = 0  # It is the newest time that can be restored.
    keep_seconds: int = KEEP_SECONDS
    continues: dict[str, float] = field(default_factory=dict)  # It has the last `seen_at` of each earlier cluster.
    spans: list[Span] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.spans = [Span(*span) for span in self.spans]


def utc(seconds: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def name_of(repository: Repository) -> str:
    return f"backup/{repository.system}/armazem.json"


def read(repository: Repository) -> Record | None:
    """A damaged record counts as absent, so that its owner writes a new one."""
    try:
        fields = json.loads(repository.read(name_of(repository)) or "")
        if fields.pop("format") != FORMAT:
            raise OSError("a newer version of Armazém has written the archive")
        return Record(**fields)
    except (ValueError, TypeError, KeyError, AttributeError):
        return None


def write(repository: Repository, record: Record, node: str) -> None:
    fields = asdict(record)
    if not last_step_back(record.spans):  # A restore does not need them then, and 0.5.0 cannot read them.
        del fields["spans"]
    repository.write(name_of(repository), json.dumps({"format": FORMAT, **fields}), node)


def of_all(repository: Repository) -> dict[str, Record]:
    """Returns them by the clusters' system identifiers."""
    systems = [name for name in repository.sizes("backup") if not name.startswith(".")]
    if repository.system not in systems:
        others = [name for name in repository.sizes("") if name not in OWN_ENTRIES and not name.startswith(".")]
        if strange := [f"backup/{name}" for name in systems if not name.isdigit()] if systems else others:
            raise OSError(f"it is not empty, and is no archive of a cluster: it has '{strange[0]}'")
    return {system: read(repository.of(system)) or Record() for system in systems if system.isdigit()}


def owners(records: dict[str, Record]) -> list[str]:
    """Returns the clusters that no other one continues. One that has written again since then is among them."""
    return [
        system
        for system, record in records.items()
        if not any(other.continues.get(system, -1) >= record.seen_at for other in records.values())
    ]


def lineage(records: dict[str, Record], system: str) -> list[str]:
    """Returns this cluster and those before it, the newest first."""
    earlier = records[system].continues
    return [system, *sorted(earlier.keys() & records.keys(), key=lambda name: earlier[name], reverse=True)]


def describe(records: dict[str, Record], systems: list[str]) -> str:
    return " and ".join(f"{system} (last seen at {utc(records[system].seen_at)})" for system in systems)
