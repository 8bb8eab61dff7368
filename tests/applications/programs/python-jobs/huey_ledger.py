"""The producer or the worker of ledger.py. The worker imports this file, too."""

import sys

import ledger_jobs
from common import URL, become_worker
from huey import RedisHuey

huey = RedisHuey(url=URL)
note = huey.task(retries=1, retry_delay=1)(ledger_jobs.note)

if __name__ == "__main__":
    if sys.argv[1] == "work":
        become_worker("huey.bin.huey_consumer", "huey_ledger.huey", "--workers=4", "--quiet")
    ledger_jobs.produce(note)
