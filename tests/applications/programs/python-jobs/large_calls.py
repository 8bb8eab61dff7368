"""Single large calls of RQ, Celery and redis-py. The arguments are the name of a check and its sizes."""

import math
import sys
import uuid

from backlog import connect, expect, timed
from celery import chord
from celery_backlog import NODE, measure, render, revoke, running_worker
from common import NAME, SECONDS
from rq import Queue
from rq.job import JobStatus

redis = connect()
queue = Queue(NAME, connection=redis)


def enqueue_many(count: int) -> None:
    with timed("enqueue_many"):
        jobs = queue.enqueue_many([Queue.prepare_data(math.sqrt, (number,)) for number in range(count)])
    expect(queue.count, count)
    expect(queue.job_ids, [job.id for job in jobs])


def depends_on(count: int) -> None:
    enqueue_many(count)
    with timed("enqueue"):
        job = queue.enqueue(math.sqrt, 4, depends_on=queue.job_ids)
    expect(job.get_status(), JobStatus.DEFERRED)
    expect(queue.deferred_job_registry.get_job_ids(), [job.id])
    expect(len(job.fetch_dependencies()), count)


def resubscribe(count: int) -> None:
    channels = [f"celery-task-meta-{uuid.uuid4()}" for _ in range(count)]
    subscriber = redis.pubsub()
    for number, channel in enumerate(channels, 1):
        subscriber.subscribe(channel)
        expect(subscriber.get_message(timeout=SECONDS)["data"], number)
    subscriber.connection.disconnect()
    with timed("reconnect"):
        for number in range(1, count + 1):
            expect(subscriber.get_message(timeout=SECONDS)["data"], number)
    for channel in (channels[0], channels[-1]):
        redis.publish(channel, channel)
        expect(subscriber.get_message(timeout=SECONDS)["data"], channel.encode())


def large_chord(count: int, size: int) -> None:
    with running_worker():
        expect(chord(render.s(size) for _ in range(count))(measure.s()).get(SECONDS), [count, count * size])


def hello(count: int) -> None:
    ids = [str(uuid.uuid4()) for _ in range(count)]
    with running_worker() as inspect:
        for first in range(0, count, 1000):
            revoke(ids[first : first + 1000])
        answers = inspect.hello("celery@new")
    assert answers, "no answer to hello"
    expect(set(answers[NODE]["revoked"]), set(ids))


CHECKS = {check.__name__: check for check in (enqueue_many, depends_on, resubscribe, large_chord, hello)}
CHECKS[sys.argv[1]](*map(int, sys.argv[2:]))
print(f"passed {sys.argv[1]}")
