"""Like celery_plain.py, with Dramatiq's default settings. The worker imports this file, too."""

import sys

import dramatiq
from common import URL, become_worker, note_number
from dramatiq.brokers.redis import RedisBroker

dramatiq.set_broker(RedisBroker(url=URL))
note = dramatiq.actor(note_number)

if __name__ == "__main__":
    if sys.argv[1] == "work":
        become_worker("dramatiq", "dramatiq_plain", "--processes=1", "--threads=1")
    delay, delayed, *immediate = map(int, sys.argv[1:])
    for each in immediate:
        note.send(each)
    note.send_with_options(args=(delayed,), delay=1000 * delay or None)
