"""RQ's calls for many jobs. The argument is the number of jobs."""

import contextlib
import math
import subprocess
import sys
from collections.abc import Iterator
from datetime import timedelta

from backlog import DAY, connect, expect, timed
from common import NAME, URL
from rq import Queue, SimpleWorker
from rq.job import Job
from rq.scheduler import RQScheduler

JOBS = int(sys.argv[1])
TENTH = JOBS // 10
HUNDREDTH = JOBS // 100
BATCH = 10_000
redis = connect()
queue = Queue(NAME, connection=redis)


@contextlib.contextmanager
def step(call: str, **counts: int) -> Iterator[None]:
    """The states that `counts` does not name must be empty afterwards."""
    with timed(call):
        yield
    states = ("started", "finished", "failed", "deferred", "scheduled")
    found = {"waiting": queue.count} | {state: getattr(queue, f"{state}_job_registry").count for state in states}
    expect({state: count for state, count in found.items() if count}, counts)


def fill(count: int, argument: int, **options: object) -> None:
    """With a negative argument the jobs fail."""
    for first in range(0, count, BATCH):
        job = Queue.prepare_data(math.sqrt, (argument,), result_ttl=DAY, **options)
        queue.enqueue_many([job] * min(BATCH, count - first))


def work(count: int) -> None:
    SimpleWorker([queue], connection=connect()).work(burst=True, max_jobs=count, logging_level="CRITICAL")


def fill_and_inspect() -> None:
    with step("enqueue_many", waiting=JOBS):
        fill(HUNDREDTH, -1)
        fill(JOBS - HUNDREDTH, 4)
    with timed("get_job_ids"):
        ids = queue.get_job_ids()
    expect(len(set(ids)), JOBS)
    with timed("Job.fetch_many"):
        for first in range(0, JOBS, BATCH):
            batch = ids[first : first + BATCH]
            expect([job.id for job in Job.fetch_many(batch, redis)], batch)
    with timed("get_jobs"):
        expect([job.id for job in queue.get_jobs(JOBS - TENTH, TENTH)], ids[-TENTH:])
    with timed("get_job_position"):
        expect(queue.get_job_position(ids[-1]), JOBS - 1)
    with step("remove, enqueue_job", waiting=JOBS):
        expect(queue.remove(ids[-1]), 1)
        queue.enqueue_job(queue.fetch_job(ids[-1]))


def work_and_empty() -> None:
    with step("worker", waiting=JOBS - 2 * HUNDREDTH, failed=HUNDREDTH, finished=HUNDREDTH):
        work(2 * HUNDREDTH)
    with step("rq requeue --all", waiting=JOBS - HUNDREDTH, finished=HUNDREDTH):
        subprocess.run([sys.executable, "-m", "rq.cli", "requeue", "--all", "--url", URL, "--queue", NAME], check=True)
    with step("empty", finished=HUNDREDTH):
        queue.empty()
    with step("FinishedJobRegistry.remove"):
        for job_id in queue.finished_job_registry.get_job_ids():
            queue.finished_job_registry.remove(job_id, delete_job=True)


def promote_scheduled() -> None:
    with step("enqueue_in", scheduled=TENTH):
        for _ in range(TENTH):
            queue.enqueue_in(timedelta(days=-1), math.sqrt, 4)
    scheduler = RQScheduler([queue], connection=redis, logging_level="CRITICAL")
    scheduler.acquire_locks()
    with step("enqueue_scheduled_jobs", waiting=TENTH):
        while queue.scheduled_job_registry.count:
            scheduler.enqueue_scheduled_jobs()
    with step("compact", waiting=TENTH):
        queue.compact()
    with step("delete"):
        queue.delete()


def promote_dependents() -> None:
    parent = queue.enqueue(math.sqrt, 4, result_ttl=DAY)
    with step("enqueue_many, depends_on", waiting=1, deferred=TENTH):
        fill(TENTH, 4, depends_on=parent)
    with step("worker, enqueue_dependents", waiting=TENTH, finished=1):
        work(1)


fill_and_inspect()
work_and_empty()
promote_scheduled()
expect(list(redis.scan_iter("rq:job:*", count=BATCH)), [])
promote_dependents()
print(f"passed {JOBS}")
