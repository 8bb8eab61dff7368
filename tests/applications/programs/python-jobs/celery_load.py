"""For bench/job_queues.py: `add COUNT` or `finish COUNT`, one job at a time. Prints its seconds."""

import json
import os
import secrets
import sys
import time

from celery import Celery

COUNT = int(sys.argv[2])
app = Celery(broker=f"redis://{os.environ['REDIS_HOST']}:{os.environ['REDIS_PORT']}")
app.conf.task_default_queue = os.environ["KEY_PREFIX"]
times = []


def report(begun):
    os.write(1, json.dumps({"seconds": time.monotonic() - begun}).encode() + b"\n")
    os._exit(0)


@app.task(name="load")
def load(_data):
    times.append(time.monotonic())
    if len(times) == COUNT:
        report(times[0])


if sys.argv[1] == "finish":
    app.worker_main(["worker", "--pool=solo", "--without-mingle"])
for _ in range(COUNT):
    load.delay(secrets.token_hex(100))
    times.append(time.monotonic())
report(times[0])
