"""Leaves jobs of RQ in three states, for rq-dashboard to show."""

import os

from redis import Redis
from rq import Queue, SimpleWorker

connection = Redis.from_url(os.environ["REDIS_URL"])
queue = Queue("mail", connection=connection)
for text in ("1", "2", "3", "no number", "none either"):
    queue.enqueue("builtins.int", text)
SimpleWorker([queue], connection=connection).work(burst=True)
queue.enqueue_many([Queue.prepare_data("builtins.int", (number,)) for number in range(300)])
