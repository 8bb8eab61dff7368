"""Like celery_plain.py, with RQ's default settings. It has no scheduler then, so no job is delayed."""

import sys

from common import URL, become_worker, note_number
from redis import Redis
from rq import Queue

if sys.argv[1] == "work":
    become_worker("rq.cli", "worker", f"--url={URL}")
queue = Queue(connection=Redis.from_url(URL))
for number in sys.argv[2:]:
    queue.enqueue(note_number, int(number))
