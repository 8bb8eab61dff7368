"""The job queues of a round, and the check that none has lost a job."""

import contextlib
import re
import time
from pathlib import Path
from random import Random

from applications.endpoint import Endpoint
from applications.ledger import LIBRARIES, PLANS, Application
from faults.recovery import patience
from faults.single.machine import PASSWORD, Machine

# Sidekiq and Celery forget a job if no write at all succeeds between the two commands that move it. They do so on
# Valkey, too. So in a round with such outages, they only get the plans that have no such move.
PLANS_IN_OUTAGES = {"sidekiq": ("plain",), "celery": ("plain", "schedule", "slow"), "bullmq": PLANS}
ORDERS_AHEAD_MAX = 50
QUIET_SECONDS = 25  # Sidekiq delays a second retry by up to 19 s.
READ_ALL = """
local reads = {list = {'LRANGE', 0, -1}, zset = {'ZRANGE', 0, -1}, hash = {'HVALS'}}
local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local read = reads[redis.call('TYPE', key).ok]
  if read and not key:find(':workers$') then table.insert(found, redis.call(read[1], key, unpack(read, 2))) end
end
return found"""


class Jobs:
    def __init__(
        self, machine: Machine, folder: Path, stack: contextlib.ExitStack, random: Random, has_outages: bool
    ) -> None:
        self._machine, self._has_outages = machine, has_outages
        variables = {
            "PADDING_BYTES": str(random.choice([0, 1000, 20_000])),
            "CELERY_DEFAULTS": "" if has_outages else random.choice(["", "1"]),
        }
        host, port = machine.redis_address
        # Each has the plans of its jobs, by their numbers.
        self._orders: dict[Application, list[str]] = {
            Application(library, Endpoint(host, port, PASSWORD), folder, stack, **variables): ["plain"]
            for library in LIBRARIES
        }
        for application in self._orders:
            application.order([0])

    def await_workers(self) -> None:
        for application in self._orders:
            application.await_count(application.done, 1)

    def order(self, random: Random) -> None:
        for application, orders in self._orders.items():
            plan = random.choice(PLANS_IN_OUTAGES[application.library] if self._has_outages else PLANS)
            if len(orders) < len(application.added) + ORDERS_AHEAD_MAX:
                application.order([len(orders)], plan)
                orders.append(plan)

    def restart_a_worker(self, random: Random) -> None:
        application = random.choice(list(self._orders))
        if not self._has_outages or application.library == "bullmq":
            application.restart_worker()
        self._revive_workers()

    def _revive_workers(self) -> None:
        for application in self._orders:
            if application.worker.poll() is not None:
                assert self._has_outages, f"the worker of {application.library} has ended"
                application.restart_worker()

    def count_done(self) -> int:
        return sum(len(application.done) for application in self._orders)

    def count_open(self) -> int:
        return sum(map(len, self._orders.values())) - self.count_done()

    def finish(self) -> None:
        """Lets the workers do what they can. Every other acknowledged job must be stored."""
        done, done_at = 0, time.monotonic()
        while self.count_open() and time.monotonic() < done_at + QUIET_SECONDS * patience():
            self._machine.assert_runs()
            self._revive_workers()
            if self.count_done() > done:
                done, done_at = self.count_done(), time.monotonic()
            time.sleep(0.2)
        with self._machine.redis() as redis:
            content = redis("EVAL", READ_ALL, 0)
        assert isinstance(content, list), content
        stored = set(re.findall(r"(sidekiq|bullmq|celery)-job-(\d+)-", repr(content)))
        lost = [
            f"{application.library} {number} ({orders[number]})"
            for application, orders in self._orders.items()
            for number in sorted(application.missing())
            if (application.library, str(number)) not in stored
        ]
        assert not lost, f"{len(lost)} acknowledged jobs are lost: {', '.join(lost[:30])}"
        for application, orders in self._orders.items():
            assert len(application.added) == len(orders), f"{application.library} can add no jobs after the faults"
