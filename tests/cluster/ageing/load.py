"""A light, steady load. The live data has a fixed size, while new keys and connections come and go."""

from __future__ import annotations

import contextlib
import itertools
import os
import threading

from support.client import Client
from support.resp import Error, RespConnection

ROUNDS_PER_SECOND = 15
ROUNDS_PER_CONNECTION = 20
LASTING_KEYS = 500
VALUE_BYTES = 1000


class Load(threading.Thread):
    def __init__(self, port: int, redis_port: int) -> None:
        super().__init__(daemon=True)
        self.address, self.redis_address = ("127.0.0.1", port), ("127.0.0.1", redis_port)
        self.stopping = threading.Event()
        self.rounds = 0
        self.failures: list[str] = []

    def run(self) -> None:
        numbers = itertools.count()
        while not self.stopping.wait(1 / ROUNDS_PER_SECOND):
            try:
                client = Client(self.address)
                with contextlib.closing(client), RespConnection(self.redis_address) as redis:
                    for number in itertools.islice(numbers, ROUNDS_PER_CONNECTION):
                        self.one_round(client, redis, number)
                        self.rounds += 1
                        self.stopping.wait(1 / ROUNDS_PER_SECOND)
            except Exception as error:
                self.failures.append(repr(error))

    @staticmethod
    def one_round(client: Client, redis: RespConnection, number: int) -> None:
        value, lasting = os.urandom(VALUE_BYTES), f"lasting/{number % LASTING_KEYS}"
        answers = [
            client.put(lasting, value),
            client.get(lasting),
            client.put(f"expiring/{number}", value, {"Armazem-TTL": "5"}),
            client.get(f"expiring/{number}", {"Cache-Control": "no-cache"}),
            client.put(f"deleted/{number}", value),
            client.delete(f"deleted/{number}"),
        ]
        session = f"session/{number}"
        replies = redis.pipeline([("INCR", "counter"), ("HSET", session, "data", value), ("DEL", session)])
        refused = [answer for answer in answers if answer.status >= 300 and answer.status != 404]
        if refused := refused + [reply for reply in replies if isinstance(reply, Error)]:
            raise RuntimeError(repr(refused[0]))
