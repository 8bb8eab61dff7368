"""Celery's calls for many tasks. The argument is the number of tasks."""

import sys

from backlog import connect, expect, timed, wait_for
from celery import Task, chord
from celery.worker.state import REVOKES_MAX
from celery_backlog import NODE, app, mail, measure, postpone, render, revoke, running_worker

JOBS = int(sys.argv[1])
TENTH = JOBS // 10
redis = connect()


def counts() -> tuple[int, int]:
    """The tasks that wait, and those that a worker holds."""
    return redis.llen("celery"), redis.hlen("unacked")


def send(task: Task, count: int) -> list[str]:
    with app.producer_or_acquire() as producer:
        return [task.apply_async((number,), producer=producer).id for number in range(count)]


def collect_results() -> None:
    with timed("chord"):
        result = chord([render.s(10) for _ in range(TENTH)], measure.s()).apply_async()
    expect(counts(), (TENTH, 0))
    with timed("worker, chord"), running_worker():
        # Otherwise, Celery looks at every task of the chord again after each result.
        expect(result.get(follow_parents=False), [TENTH, 10 * TENTH])
    expect(counts(), (0, 0))
    with timed("GroupResult.save, restore"):
        group = app.GroupResult.restore(result.parent.save().id)
    with timed("GroupResult.get"):
        expect(group.get(), ["x" * 10] * TENTH)
    with timed("GroupResult.forget"):
        group.forget()
    expect(redis.exists(*(app.backend.get_key_for_task(task.id) for task in group.results)), 0)


def retry_and_revoke() -> None:
    ids = send(postpone, TENTH)
    with running_worker() as inspect:
        with timed("worker, retry"):
            wait_for(lambda: counts() == (0, TENTH) and len(inspect.scheduled()[NODE]) == TENTH)
        with timed("inspect.scheduled"):
            expect({task["request"]["id"] for task in inspect.scheduled()[NODE]}, set(ids))
        with timed("revoke"):
            revoke(ids)
        with timed("inspect.revoked"):
            expect(len(inspect.revoked()[NODE]), min(TENTH, REVOKES_MAX))
        with timed("shutdown, which returns the tasks"):
            app.control.shutdown([NODE])
            wait_for(lambda: counts() == (TENTH, 0))
    with timed("AsyncResult.forget"):
        for task_id in ids:
            app.AsyncResult(task_id).forget()


def purge() -> None:
    with timed("apply_async"):
        send(mail, JOBS - TENTH)
    expect(counts(), (JOBS, 0))
    with timed("purge"):
        expect(app.control.purge(), JOBS)
    expect(counts(), (0, 0))


collect_results()
retry_and_revoke()
purge()
print(f"passed {JOBS}")
