"""The producer or the worker of ledger.py. The worker imports this file, too."""

import sys

import dramatiq
import ledger_jobs
from common import URL, become_worker
from dramatiq.brokers.redis import RedisBroker

dramatiq.set_broker(RedisBroker(url=URL))
note = dramatiq.actor(ledger_jobs.note, min_backoff=500, max_backoff=1000)

if __name__ == "__main__":
    if sys.argv[1] == "work":
        become_worker("dramatiq", "dramatiq_ledger", "--processes=1")
    ledger_jobs.produce(note.send)
