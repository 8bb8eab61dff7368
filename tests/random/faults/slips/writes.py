"""Steady writers of new keys, and the rules for which of their acknowledged writes must exist."""

import contextlib
import itertools
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.postgres import server_program
from support.client import Client
from support.http_raw import Closed
from support.resp import RespConnection
from support.wait import Deadline, until

PREFIX = "slip-"
PAUSE_SECONDS = 0.1
QUEUE_SECONDS = 60  # The workers apply a write with a 202 within this time.
SERVED_SECONDS = 120
KEYS_PER_READ = 500


@dataclass(frozen=True)
class Entrance:
    http: tuple[str, int]
    redis: tuple[str, int]
    api_key: str = ""

    @contextlib.contextmanager
    def connected(self) -> Iterator[RespConnection]:
        with RespConnection(self.redis) as redis:
            if self.api_key:
                redis("AUTH", self.api_key)
            yield redis


@dataclass(unsafe_hash=True)
class Write:
    key: str
    sent: float
    answered: float
    applied_by: float = field(compare=False)  # After a 202, it is infinite until a read has found the key.


@dataclass(frozen=True)
class Mark:
    """A state that a restore can name. It has `kept`, and nothing that was sent after `end`."""

    kept: frozenset[Write]
    end: float


def describe(writes: set[Write]) -> str:
    first, last = min(write.sent for write in writes), max(write.sent for write in writes)
    return f"{len(writes)} writes of {time.strftime('%T', time.gmtime(first))} and the next {last - first:.0f} s"


def keys_in(dump: Path) -> set[str]:
    command = [server_program("pg_restore"), "--data-only", "--file=-", str(dump)]
    rows = subprocess.run(command, capture_output=True, text=True, check=True, timeout=600).stdout
    found = re.findall(rf"x({PREFIX.encode().hex()}(?:3[0-9])+)\t", rows)
    return {bytes.fromhex(key).decode() for key in found}


class Writes:
    def __init__(self, entrance: Entrance) -> None:
        self.entrance = entrance
        self.acknowledged: list[Write] = []  # The writers append to it.
        self.judged = 0
        self.kept: set[Write] = set()  # The last judgement has found them.
        self.numbers = itertools.count()
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=[way]) for way in ("redis", "wait=2", "respond-async")]
        for thread in self.threads:
            thread.start()

    def close(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def write(self, way: str) -> None:
        while not self.ended.wait(PAUSE_SECONDS):
            key, sent = f"{PREFIX}{next(self.numbers)}", time.time()
            with contextlib.suppress(Closed, AssertionError, OSError):
                if (answer := self.send(key, way)) in ("OK", 200, 201, 202):
                    now = time.time()
                    self.acknowledged.append(Write(key, sent, now, float("inf") if answer == 202 else now))

    def send(self, key: str, way: str) -> object:
        if way == "redis":
            with self.entrance.connected() as redis:
                return redis("SET", key, "1")
        login = {"Authorization": f"Bearer {self.entrance.api_key}"} if self.entrance.api_key else {}
        with contextlib.closing(Client(self.entrance.http)) as http:
            return http.put(key, b"1", {"Prefer": way, **login}).status

    def await_more(self, count: int = 20) -> None:
        wanted = len(self.acknowledged) + count
        until(lambda: len(self.acknowledged) >= wanted, SERVED_SECONDS, f"{count} acknowledged writes", every=0.1)

    def absent(self, writes: set[Write]) -> set[Write]:
        asked, missing = list(writes), set()
        with self.entrance.connected() as redis:
            for at in range(0, len(asked), KEYS_PER_READ):
                part = asked[at : at + KEYS_PER_READ]
                values = redis("MGET", *(write.key for write in part))
                assert isinstance(values, list), values
                missing |= {write for write, value in zip(part, values, strict=True) if value != b"1"}
        return missing

    def lost(self, writes: set[Write]) -> set[Write]:
        """Only a write with a 202 gets time to appear."""
        deadline, missing = Deadline(QUEUE_SECONDS), self.absent(writes)
        queued = {write for write in missing if write.applied_by > time.time()}
        lost = missing - queued
        while queued and not deadline.passed():
            time.sleep(0.5)
            queued = self.absent(queued)
        return lost | queued

    def take_new(self) -> set[Write]:
        new = self.acknowledged[self.judged :]
        self.judged += len(new)
        return set(new)

    def keep(self, writes: set[Write]) -> list[str]:
        """These must exist now, and from now on."""
        lost = self.lost(writes)
        self.kept = writes - lost
        for write in self.kept:
            write.applied_by = min(write.applied_by, time.time())
        return [f"it lost {describe(lost)}"] if lost else []

    def judge(self) -> list[str]:
        return self.keep(self.kept | self.take_new())

    def judge_restore(self, mark: Mark, ended: float, has_succeeded: bool, undoes_queue: bool) -> list[str]:
        """The cluster has the whole old state, or that of the mark with the writes that came after the restore."""
        witnesses = {write for write in self.kept if write.sent > mark.end}
        assert witnesses, "no write shows whether the restore has happened"
        undone = self.absent(witnesses)
        if not undone:
            return self.judge() + ["it reported success, and restored nothing"] * has_succeeded
        new = self.take_new()
        found = self.keep(set(mark.kept) | {write for write in new if write.sent > ended})
        gone = self.absent(new | witnesses)
        last_undone = max(write.sent for write in gone if write.applied_by <= write.answered or write in witnesses)
        stayed = {write for write in new - gone if undoes_queue and write.answered < last_undone} | (witnesses - gone)
        self.kept |= new - gone
        return found + ([f"it left {describe(stayed)} between those that it undid"] if stayed else [])
