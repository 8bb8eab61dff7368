"""Jobs of the ledger through the Redis port, on the accounts and the counter of the HTTP jobs."""

from __future__ import annotations

import contextlib
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from support.resp import NULL, Error, RespConnection

BALANCE_MIN = -100


def balances(values: list[Any]) -> list[int]:
    return [0 if value == NULL else int(value) for value in values]


@dataclass
class RedisJobs:
    """The threads of the ledger only append to the lists."""

    addresses: Sequence[tuple[str, int]]
    accounts: list[str]
    counter: str
    transfers: list[str] = field(default_factory=list)  # how each was made
    snapshots: list[list[int]] = field(default_factory=list)
    adds: list[dict[str, Any]] = field(default_factory=list)

    def all(self) -> list[Callable[[random.Random], None]]:
        return [self.transfer, self.transfer_if_unchanged, self.audit, self.count] if self.addresses else []

    def connect(self, chance: random.Random) -> RespConnection:
        return RespConnection(chance.choice(self.addresses))

    def transfer(self, chance: random.Random) -> None:
        (payer, payee), amount = chance.sample(self.accounts, 2), chance.randint(1, 50)
        with contextlib.suppress(OSError), self.connect(chance) as redis:
            answers = redis.pipeline([["MULTI"], ["INCRBY", payee, amount], ["DECRBY", payer, amount], ["EXEC"]])
            if isinstance(answers[-1], list):
                self.transfers.append("MULTI")

    def transfer_if_unchanged(self, chance: random.Random) -> None:
        """It writes sums that it has computed, so a change that WATCH misses alters the total."""
        (payer, payee), amount = chance.sample(self.accounts, 2), chance.randint(1, 50)
        with contextlib.suppress(OSError), self.connect(chance) as redis:
            if redis("WATCH", payer, payee) != "OK" or not isinstance(values := redis("MGET", payer, payee), list):
                return
            has, gets = balances(values)
            if has - amount < BALANCE_MIN:
                return
            writes = [["SET", payer, has - amount], ["SET", payee, gets + amount]]
            if isinstance(redis.pipeline([["MULTI"], *writes, ["EXEC"]])[-1], list):
                self.transfers.append("WATCH")

    def audit(self, chance: random.Random) -> None:
        with contextlib.suppress(OSError), self.connect(chance) as redis:
            if isinstance(values := redis("MGET", *self.accounts), list):
                self.snapshots.append(balances(values))

    def count(self, chance: random.Random) -> None:
        begun, outcome, total = time.monotonic_ns() // 1000, "failed", None
        with contextlib.suppress(OSError), self.connect(chance) as redis:
            redis("PING")  # a proxy accepts connections even if it has no server
            outcome = "unknown"
            answer = redis("INCR", self.counter)
            if isinstance(answer, int):
                outcome, total = "ok", answer
            elif isinstance(answer, Error) and answer.text.startswith(("TRYAGAIN", "LOADING")):
                outcome = "failed"
        span = {"invoked_us": begun, "returned_us": time.monotonic_ns() // 1000}
        self.adds.append({**span, "outcome": outcome, "sum": total})

    def counts(self) -> dict[str, int]:
        counts = {
            "transfers by MULTI": self.transfers.count("MULTI"),
            "transfers by WATCH": self.transfers.count("WATCH"),
            "snapshots by MGET": len(self.snapshots),
            "answered INCRs": sum(one["outcome"] == "ok" for one in self.adds),
        }
        return counts if self.addresses else {}
