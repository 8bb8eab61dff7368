"""kill -9 under Redis pipelines: what was answered or read is there, in order, and never half of an EXEC."""

import contextlib
import os
import random
import threading

from support.crash_model import random_size, value_of
from support.resp import NULL, RespConnection, encode
from support.resp_checks import REDIS_PORT, Start
from support.wait import until

WRITERS = 8
TRANSFER = "redis.call('decr', KEYS[1]) return redis.call('hincrby', KEYS[2], 'sum', 1)"


def number_in(answer: object) -> int:
    assert answer == NULL or isinstance(answer, bytes), answer
    return int(answer) if isinstance(answer, bytes) else 0


class Writer:
    """Step n sets a value that belongs to n, counts to n, and moves 1 between two keys by EXEC or by a script."""

    def __init__(self, name: str, seed: int) -> None:
        self.name = name
        self.random = random.Random(seed)
        self.value, self.count, self.source, self.target = (f"{name}:{part}" for part in "vcst")
        self.sent = self.answered = self.read_by_others = 0
        self.wrong: list[object] = []

    def value_at(self, step: int) -> bytes:
        return b"%d " % step + value_of(self.name, step, random_size(random.Random(step)))

    def step(self, step: int) -> tuple[list[tuple[object, ...]], list[object]]:
        """Its commands and their answers."""
        first: list[tuple[object, ...]] = [("SET", self.value, self.value_at(step)), ("INCR", self.count)]
        if step % 2:
            return [*first, ("EVAL", TRANSFER, 2, self.source, self.target)], ["OK", step, step]
        transfer = [("MULTI",), ("DECR", self.source), ("HINCRBY", self.target, "sum", 1), ("EXEC",)]
        return [*first, *transfer], ["OK", step, "OK", "QUEUED", "QUEUED", [-step, step]]

    def write(self, address: tuple[str, int]) -> None:
        with contextlib.suppress(OSError), RespConnection(address) as redis:
            while not self.wrong:
                steps = [self.step(self.sent + 1 + ahead) for ahead in range(self.random.randint(1, 16))]
                self.sent += len(steps)
                redis.send(b"".join(encode(*command) for commands, _ in steps for command in commands))
                for _, expected in steps:
                    if (answers := [redis.read() for _ in expected]) != expected:
                        self.wrong.append((answers, expected))
                    self.answered += 1

    def check_and_finish_step(self, redis: RespConnection) -> None:
        assert self.wrong == []
        value, count, source = redis("MGET", self.value, self.count, self.source)
        stored, counted = 0 if value == NULL else int(value.split(b" ")[0]), number_in(count)
        moved = number_in(redis("HGET", self.target, "sum"))
        assert moved == -number_in(source), "half of a transaction"
        assert self.answered <= moved and self.read_by_others <= counted, "a write was lost"
        assert moved <= counted <= stored <= min(moved + 1, self.sent), "not the beginning of what was sent"
        assert stored == 0 or value == self.value_at(stored)
        assert redis("MSET", self.value, self.value_at(moved), self.count, moved) == "OK"
        self.sent = self.answered = self.read_by_others = moved


def read_counters(address: tuple[str, int], writers: list[Writer]) -> None:
    with contextlib.suppress(OSError), RespConnection(address) as redis:
        while True:
            for writer, count in zip(writers, redis("MGET", *(one.count for one in writers)), strict=True):
                writer.read_by_others = number_in(count)


def test_kill9_loses_nothing_and_counts_nothing_twice(start_server: Start, seeded: random.Random) -> None:
    server = start_server(*REDIS_PORT)
    writers = [Writer(f"writer-{number}", seeded.randrange(2**32)) for number in range(WRITERS)]
    interrupted = 0
    for _ in range(int(os.environ.get("ARMAZEM_CRASH_ROUNDS", "8"))):
        threads = [threading.Thread(target=writer.write, args=(server.redis_address,)) for writer in writers]
        threads.append(threading.Thread(target=read_counters, args=(server.redis_address, writers)))
        enough = sum(writer.answered for writer in writers) + seeded.randint(1, 1500)
        for thread in threads:
            thread.start()
        try:
            until(lambda goal=enough: sum(one.answered for one in writers) >= goal, 30, "enough answers", every=0.002)
        finally:
            server.kill()
            for thread in threads:
                thread.join()
        interrupted += sum(writer.sent - writer.answered for writer in writers)
        with RespConnection(server.restart().redis_address) as redis:
            for writer in writers:
                writer.check_and_finish_step(redis)
    assert interrupted > 0
