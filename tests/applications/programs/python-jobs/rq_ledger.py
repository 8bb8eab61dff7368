"""The producer or the worker of ledger.py. A finished job is not kept, because it would free no space."""

import sys

import ledger_jobs
from common import URL, become_worker
from redis import Redis
from rq import Queue, Retry

if sys.argv[1] == "work":
    become_worker("rq.cli", "worker", f"--url={URL}", "--quiet")
queue = Queue(connection=Redis.from_url(URL))
ledger_jobs.produce(lambda *job: queue.enqueue(ledger_jobs.note, *job, result_ttl=0, retry=Retry(max=1)))
