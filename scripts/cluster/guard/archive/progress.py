"""What the database knows of its archive, for the next primary, the status and the metrics.

It is JSON in the comment of a role. Every database can read that, the standbys get it, and no dump has it.
src/adapters/postgres/statements.h reads `until` and `gap_count`.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field, fields

from .clock import Span

ROLE = "armazem_archive"
TEXT = f"shobj_description(to_regrole('{ROLE}'), 'pg_authid')"
NOW = "extract(epoch FROM clock_timestamp())::float8"
# A restore into a new cluster notes here, as for Record.continues, whose archive the guard may continue.
PREDECESSORS = "armazem_archive_predecessors"
# A restore or a drill notes here the labels of the full copies that it has found damaged.
DAMAGED = "armazem_archive_damaged"
# These are names of sessions. The first asks for a round at once, and a standby's guard has the second.
WANTED, UNSEEN = "armazem archive wanted", "armazem archive unseen"
RUNS_MAX = 200


@dataclass
class Progress:
    url: str = ""
    until: float | None = None  # Later writes may be missing. It is None when the operator has turned the archive off.
    oldest: float = 0
    is_restorable: bool = False
    is_outdone: bool = False  # The archive has gone on without this cluster, which must never claim it again.
    problem: str = ""
    gaps: list[list[float]] = field(default_factory=list)
    gap_count: int = 0
    spans: list[Span] = field(default_factory=list)
    runs: dict[str, int] = field(default_factory=dict)  # It has the last round of each, the newest last.

    def __post_init__(self) -> None:
        self.spans = [Span(*span) for span in self.spans]

    @classmethod
    def parse(cls, text: str | None) -> Progress:
        given = json.loads(text or "{}")
        return cls(**{each.name: given[each.name] for each in fields(cls) if each.name in given})

    def text(self) -> str:
        return json.dumps(asdict(self))

    def begin_round(self, run: str) -> None:
        self.runs[run] = self.runs.pop(run, 0) + 1
        self.runs = dict(list(self.runs.items())[-RUNS_MAX:])

    def has_made(self, run: str, number: int) -> bool:
        """It is false in a copy of the cluster's disks, once the original has made another round."""
        return self.runs.get(run, 0) >= number
