"""The application of three_queues.py, with Celery's default settings, in database 1."""

import sys

from celery import Celery
from common import URL, note_number

app = Celery(broker=f"{URL}/1", backend=f"{URL}/1")
note = app.task(name="note")(note_number)

if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", "--concurrency=1"])
    else:
        delay, delayed, *immediate = map(int, sys.argv[1:])
        for each in immediate:
            note.delay(each)
        note.apply_async([delayed], countdown=delay)
