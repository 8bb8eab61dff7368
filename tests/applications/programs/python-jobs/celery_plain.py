"""The application of three_queues.py, with Celery's default settings, in database 1."""

import os
import sys
import time

from celery import Celery
from common import URL

app = Celery(broker=f"{URL}/1", backend=f"{URL}/1")


@app.task(name="note")
def note(number: int) -> None:
    with open(os.environ["DONE_FILE"], "a") as file:
        file.write(f"{number}\n")
    time.sleep(float(os.environ["JOB_SECONDS"]))


if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", "--concurrency=1"])
    else:
        delay, delayed, *immediate = map(int, sys.argv[1:])
        for each in immediate:
            note.delay(each)
        note.apply_async([delayed], countdown=delay)
