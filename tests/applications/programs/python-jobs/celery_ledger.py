"""The producer or the worker of ledger.py."""

import os
import sys
import time

from celery import Celery
from common import NAME, URL
from kombu.exceptions import OperationalError
from redis import RedisError

app = Celery(broker=URL)
# These settings keep jobs through a kill of the server. With CELERY_DEFAULTS, they are left out.
careful = {
    "task_acks_late": True,
    # With `retry_on_timeout`, a worker hangs when a subscription breaks, also on Redis. It subscribes for remote
    # control and for gossip.
    "worker_enable_remote_control": False,
    "broker_transport_options": {
        "retry_on_timeout": True,  # It also repeats a command whose connection breaks.
        # A job that the worker had fetched when its connection broke returns after an hour by default.
        "visibility_timeout": 5,
        "unacked_restore_interval": 1,
        "unacked_restore_throttle": 1,
        "unacked_mutex_expire": 2,
    },
}
HAS_DEFAULTS = bool(os.environ.get("CELERY_DEFAULTS"))
app.conf.update({} if HAS_DEFAULTS else careful, task_default_queue=NAME)


def append(variable, number):
    with open(os.environ[variable], "a") as file:
        file.write(f"{number}\n")


@app.task(name="prepare")
def prepare(_padding):
    pass


@app.task(name="note", bind=True)
def note(task, number, plan, _padding):
    if plan == "retry" and task.request.retries == 0:
        raise task.retry(countdown=1)
    time.sleep(0.2 if plan == "slow" else 0)
    append("DONE_FILE", number)


def padding_of(number):
    return f"celery-job-{number}-" + os.urandom(int(os.environ.get("PADDING_BYTES", "0")) // 2).hex()


@app.task(name="fan_out")
def fan_out(first):
    for number in range(first, first + 10):
        note.delay(number, "plain", padding_of(number))


def add(number, plan="plain"):
    padding = padding_of(number)
    last = fan_out.si(int(number)) if plan == "fan-out" else note.si(number, plan, padding)
    job = prepare.si(padding) | last if plan == "chain" else last
    while True:
        try:
            job.apply_async(countdown=3 if plan == "schedule" else None)
            return append("ADDED_FILE", number)
        except (OperationalError, RedisError) as error:
            print(error, flush=True)
            time.sleep(0.2)
        except AttributeError as error:
            # If the declaration of its queue is refused once, kombu publishes on the channel that it has just closed.
            # A full Valkey causes this, too. The job was not sent.
            if (error.name, error.obj) != ("client", None):
                raise
            print(error, flush=True)


if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", *(["--concurrency=2"] if HAS_DEFAULTS else ["--pool=solo", "--without-gossip"])])
    else:
        for line in sys.stdin:
            add(*line.split())
