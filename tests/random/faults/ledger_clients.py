"""Clients of transactions. They keep a ledger, which armazem-check judges (docs/internals/histories.md)."""

import collections
import contextlib
import itertools
import json
import random
import subprocess
import threading
import time

from faults.programs import program
from faults.redis_ledger import BALANCE_MIN, RedisJobs
from support import transactions
from support.client import Client
from support.http_raw import Closed
from support.operations import operation_path
from support.transactions import add, check, delete, get, put, touch

CLIENTS = 6
PAUSE_SECONDS = 0.05  # between two jobs of a client, on average
ACCOUNTS = 5
PUT_UNIT = 1_000_000  # an edited key holds the number of a PUT times this, plus the adds since
JOBS_PER_KEY = 6  # of a pair and of an edited key: no more than its history remembers
ENOUGH = 5  # of each thing that the ledger judges

Told = collections.namedtuple("Told", "span outcome response")


def outcome_of(response):
    if response is None or response.status in (500, 502, 504):
        return "unknown"
    return "failed" if response.status >= 400 else "accepted" if response.status == 202 else "ok"


class LedgerClients:
    def __init__(self, addresses, seed, redis_addresses=()):
        self.addresses = addresses
        self.prefix = f"ledger{seed}/"
        self.accounts = [f"{self.prefix}account/{number}" for number in range(ACCOUNTS)]
        self.redis = RedisJobs(redis_addresses, self.accounts, self.prefix + "counter")
        # The threads only append to these, and take the next number.
        self.snapshots, self.transfers, self.adds, self.holds, self.wins, self.puts = [], [], [], [], [], []
        self.pair_jobs, self.edit_jobs = itertools.count(), itertools.count()
        self.errors = []
        self.stopping = threading.Event()
        self.threads = [
            threading.Thread(target=self._work, args=(random.Random(f"{seed} {number}"),), daemon=True)
            for number in range(CLIENTS)
        ]
        for thread in self.threads:
            thread.start()

    def _work(self, chance):
        jobs = self._transfer, self._audit, self._count, self._lock, self._create_one_of_a_pair, self._put_or_edit
        try:
            while not self.stopping.wait(chance.expovariate(1 / PAUSE_SECONDS)):
                chance.choice([*jobs, *self.redis.all()])(chance)
        except Exception as error:  # raised again by `finish`
            self.errors.append(error)

    def _ask(self, chance, request, tries=1):
        begun, outcomes = time.monotonic_ns() // 1000, []
        for _ in range(tries):
            response = None
            with contextlib.closing(Client(chance.choice(self.addresses))) as client:
                # An AssertionError is an answer that broke off, or none in time.
                with contextlib.suppress(Closed, OSError, AssertionError):
                    response = request(client)
            outcomes.append(outcome_of(response))
            if response is not None and response.status < 500:
                break
        outcome = "unknown" if outcomes[-1] == "failed" and "unknown" in outcomes else outcomes[-1]
        return Told({"invoked_us": begun, "returned_us": time.monotonic_ns() // 1000}, outcome, response)

    def _transact(self, chance, *operations):
        """Half of them have an Idempotency-Key and are repeated. Returns the results, too, if there are any."""
        headers, tries = chance.choice([({}, 1), (transactions.once(), 3)])
        told = self._ask(chance, lambda client: transactions.atomically(client, *operations, headers=headers), tries)
        return told, told.response.json()["results"] if told.outcome == "ok" else None

    def _transfer(self, chance):
        (payer, payee), amount = chance.sample(self.accounts, 2), chance.randint(1, 50)
        told, results = self._transact(chance, add(payee, amount), add(payer, -amount, min=BALANCE_MIN))
        if results:
            self.transfers.append(told.span)

    def _audit(self, chance):
        """On a snapshot, or in the write step."""
        first = chance.choice([get, add])(self.prefix + "audits")
        _, results = self._transact(chance, first, *map(get, self.accounts))
        if results:
            self.snapshots.append([int(result.get("value", 0)) for result in results[1:]])

    def _count(self, chance):
        told, results = self._transact(chance, add(self.prefix + "counter"))
        self.adds.append({**told.span, "outcome": told.outcome, "sum": results and results[0]["value"]})

    def _lock(self, chance):
        key = self.prefix + "lock"
        told, taken = self._transact(chance, put(key, "held", ttl=1, if_none_match="*"))
        if not taken:
            return
        token = taken[0]["version"]
        self.stopping.wait(1.5 if chance.random() < 0.05 else 0.02)  # some holders are too slow
        _, released = self._transact(chance, delete(key, if_match=token))
        self.holds.append({**told.span, "token": token, "released": released and released[0]["version"]})

    def _pair(self, number):
        return [f"{self.prefix}pair/{number}/{side}" for side in "ab"]

    def _create_one_of_a_pair(self, chance):
        number = next(self.pair_jobs) // JOBS_PER_KEY
        mine, other = chance.sample(self._pair(number), 2)
        _, results = self._transact(chance, check(other, if_none_match="*"), put(mine, 1, if_none_match="*"))
        if results:
            self.wins.append(number)

    def _put_or_edit(self, chance):
        job = next(self.edit_jobs)
        key = f"{self.prefix}edited/{job // JOBS_PER_KEY}"
        told = self._ask(chance, lambda client: client.put_json(key, (job + 1) * PUT_UNIT, {"Prefer": "respond-async"}))
        answered = told.response.header("Armazem-Version") if told.response is not None else None
        self.puts.append((key, {"number": job + 1, "outcome": told.outcome, "answered": answered, "applied": None}))
        self._transact(chance, chance.choice([add, touch])(key))

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def finish(self, path):
        """Writes the ledger, when the cluster is whole and its queue is empty."""
        if self.errors:
            raise self.errors[0]
        with contextlib.closing(Client(self.addresses[0])) as client:

            def stored(*keys):
                return [int(value or 0) for value in transactions.values(client, *keys)]

            pairs = range(next(self.pair_jobs) // JOBS_PER_KEY + 1)
            ledger = {
                "snapshots": [*self.snapshots, *self.redis.snapshots, stored(*self.accounts)],
                "counters": [{"adds": self.adds + self.redis.adds, "final_value": stored(self.prefix + "counter")[0]}],
                "locks": [{"holds": self.holds}],
                "pairs": [{"winners": self.wins.count(n), "final_keys": sum(stored(*self._pair(n)))} for n in pairs],
                "edited_keys": self._edited_keys(client),
            }
        path.write_text(json.dumps(ledger))

    def _edited_keys(self, client):
        by_key = collections.defaultdict(list)
        for key, one in self.puts:
            by_key[key].append(one)
            if one["answered"]:
                one["applied"] = client.request("GET", operation_path(one["answered"], key)).json().get("version")
        return [
            {"puts": puts, "final_number": (transactions.values(client, key)[0] or 0) // PUT_UNIT}
            for key, puts in by_key.items()
        ]

    def counts(self):
        return {
            "transfers": len(self.transfers),
            "snapshots": len(self.snapshots),
            "answered adds": sum(one["outcome"] == "ok" for one in self.adds),
            "locks held": len(self.holds),
            "pairs won": len(self.wins),
            "queued PUTs beside edits": sum(one["outcome"] == "accepted" for _, one in self.puts),
            **self.redis.counts(),
        }

    def judge(self, path):
        """Prints what the ledger has, and returns whether it is good."""
        counts = self.counts()
        enough = min(counts.values()) >= ENOUGH
        print(", ".join(f"{count} {what}" for what, count in counts.items()), "" if enough else "TOO FEW", flush=True)
        return subprocess.run([program("armazem-check"), "--ledger", path], check=False).returncode == 0 and enough
