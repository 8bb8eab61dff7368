"""One list that all clients use, through one and through two API processes on one PostgreSQL."""

import hashlib
import shlex
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lib import redis_servers, rounds
from lib.collection_figures import SMALL, Effort, contestant, fill, push_and_pop
from lib.processes import Processes
from lib.redis_driver import Driver, step
from lib.redis_loads import CONNECTIONS, VALUE, send_all
from lib.redis_table import markdown

TIERS = Path(__file__).resolve().parents[2] / "tests/support/tiers.py"
START_SECONDS_MAX = 120
# As in BullMQ, a job is a hash whose name the script makes, and the list has the numbers of the jobs.
ADD_JOB = """
local id = redis.call('incr', KEYS[1])
redis.call('hset', 'job:' .. id, 'data', ARGV[1])
return redis.call('lpush', KEYS[2], id)
"""
TAKE_JOB = """
local job = 'job:' .. redis.call('rpop', KEYS[1])
local data = redis.call('hget', job, 'data')
redis.call('del', job)
return #data
"""


@contextmanager
def own_postgres(processes: Processes) -> Iterator[str]:
    """Yields its URL. It is in the temporary directory, because its user may not be able to reach this checkout."""
    with tempfile.TemporaryDirectory(prefix="armazem-bench-") as folder:
        Path(folder).chmod(0o711)
        tiers = [sys.executable, TIERS]
        try:
            said = processes.run("postgres", [*tiers, "start", f"{folder}/data", "postgres"], START_SECONDS_MAX)
            yield shlex.split(said.partition("ARMAZEM_TEST_POSTGRES=")[2])[0]
        finally:
            processes.stop_all()
            processes.run("postgres", [*tiers, "stop", f"{folder}/data"], START_SECONDS_MAX)


def sha_of(source: str) -> str:
    return hashlib.sha1(source.encode(), usedforsecurity=False).hexdigest()


def measure(processes: Processes, program: Path, settings: tuple[str, ...], effort: Effort) -> str:
    add = step("EVALSHA", sha_of(ADD_JOB), "2", "last job", "waiting", VALUE)
    loads = {
        "LPUSH and RPOP": push_and_pop("queue"),
        "scripts that add and take a job, with undeclared keys": [
            add,
            step("EVALSHA", sha_of(TAKE_JOB), "1", "waiting"),
        ],
    }
    backlog = max(SMALL, effort.backlog // 10)
    rows = []
    with own_postgres(processes) as url:
        apis = [
            redis_servers.start_armazem(processes, program, processes.scratch / name, "--store", url, *settings)
            for name in ("first", "second")
        ]
        send_all(apis[0], [("SCRIPT", "LOAD", source) for source in (ADD_JOB, TAKE_JOB)])
        fill(apis[0], "RPUSH", "queue", backlog)
        with Driver(apis[0].port) as driver:
            driver.run([add], commands=backlog)
        for label, steps in loads.items():
            entrants = [contestant(f"{count} API", apis[:count], steps, 1, effort.seconds) for count in (1, 2)]
            results = rounds.run(entrants, effort.rounds).values()
            cells = (f"{one['per_second']['median']:,.0f} ({one['p99_us']['median'] / 1000:.0f} ms)" for one in results)
            rows.append([label, *cells])
    head = ["commands per second (p99)", "one API process", "two API processes"]
    return (
        f"{CONNECTIONS} connections without pipelines, beside {backlog:,} waiting elements. PostgreSQL has no standby."
        f"\n\n{markdown(head, rows)}"
    )
