"""What the producers and workers of Huey, RQ and Dramatiq for ledger.py share. Their plans are `plain` and `retry`."""

import os
import sys
import time
from pathlib import Path

from redis import RedisError


def append(variable, number):
    with open(os.environ[variable], "a") as file:
        file.write(f"{number}\n")


def note(number, plan, _padding):
    mark = Path(f"{os.environ['DONE_FILE']}.tried-{number}")
    if plan == "retry" and not mark.exists():
        mark.touch()
        raise RuntimeError("on purpose")
    append("DONE_FILE", number)


def add(enqueue, number, plan="plain"):
    padding = os.urandom(int(os.environ.get("PADDING_BYTES", "0")) // 2).hex()
    while True:
        try:
            enqueue(number, plan, padding)
            return append("ADDED_FILE", number)
        except RedisError as error:
            print(error, flush=True)
            time.sleep(0.2)


def produce(enqueue):
    for line in sys.stdin:
        add(enqueue, *line.split())
