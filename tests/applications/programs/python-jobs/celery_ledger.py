"""The producer or the worker of test_no_job_is_lost.py."""

import os
import sys
import time

from celery import Celery
from common import NAME, URL
from kombu.exceptions import OperationalError
from redis import RedisError

app = Celery(broker=URL)
app.conf.update(
    task_default_queue=NAME,
    task_acks_late=True,
    # With `retry_on_timeout`, a worker hangs when a subscription breaks, also on Redis. It subscribes for remote
    # control and for gossip.
    worker_enable_remote_control=False,
    broker_transport_options={
        "retry_on_timeout": True,  # It also repeats a command whose connection breaks.
        # A job that the worker had fetched when its connection broke returns after an hour by default.
        "visibility_timeout": 5,
        "unacked_restore_interval": 1,
        "unacked_restore_throttle": 1,
        "unacked_mutex_expire": 2,
    },
)


def append(variable, number):
    with open(os.environ[variable], "a") as file:
        file.write(f"{number}\n")


@app.task(name="note")
def note(number, _padding):
    append("DONE_FILE", number)


def add(number):
    while True:
        try:
            note.delay(number, os.urandom(int(os.environ.get("PADDING_BYTES", "0")) // 2).hex())
            return append("ADDED_FILE", number)
        except (OperationalError, RedisError) as error:
            print(error, flush=True)
            time.sleep(0.2)


if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", "--pool=solo", "--without-gossip"])
    else:
        for line in sys.stdin:
            add(int(line))
