"""RQ. Its jobs are functions of the standard library."""

import math
import time
from datetime import timedelta

from common import NAME, PATIENT_URL, SECONDS, WORKER_URL, until, worker
from redis import Redis
from rq import Queue, Retry, Worker
from rq.command import send_stop_job_command
from rq.job import JobStatus


def result_of(job):
    """It waits with XREAD."""
    return job.latest_result(timeout=SECONDS).return_value


def check():
    redis = Redis.from_url(PATIENT_URL)
    queue = Queue(NAME, connection=redis)
    queue.enqueue_many([Queue.prepare_data(math.sqrt, (number,)) for number in range(200)])
    assert queue.count == 200
    queue.empty()
    assert queue.count == 0

    first = queue.enqueue(math.sqrt, 4)
    second = queue.enqueue(math.sqrt, 9, depends_on=first)
    assert second.get_status() == JobStatus.DEFERRED
    with worker("rq.cli", "worker", "--with-scheduler", f"--url={WORKER_URL}", NAME) as process:
        assert (result_of(first), result_of(second)) == (2, 3)
        assert len(Worker.all(queue=queue)) == 1
        assert result_of(queue.enqueue_in(timedelta(seconds=1), math.sqrt, 16)) == 4

        failing = queue.enqueue(math.sqrt, -1, retry=Retry(1))
        until(lambda: failing.id in queue.failed_job_registry)
        assert "ValueError" in failing.latest_result().exc_string

        endless = queue.enqueue(time.sleep, SECONDS)
        until(lambda: endless.get_status() == JobStatus.STARTED)
        send_stop_job_command(redis, endless.id)
        until(lambda: endless.get_status() == JobStatus.STOPPED)

        process.terminate()
        until(lambda: Worker.all(queue=queue) == [])
        process.kill()  # Its subscriber thread can take another minute to end, also on Valkey.


check()
print("passed rq")
