"""Clients that know nothing of tiers, and what they may rely on whichever part fails.

They send the seed's PUT, GET and DELETE without a header, and take every 2xx for success. Beside them, programs keep
sessions and count under a lock with the Python library, as the manual shows it.
"""

import collections
import contextlib
import itertools
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from armazem import ArmazemError, Store
from support.client import Client
from support.http_raw import Closed

PAUSE_SECONDS = 0.01  # between two jobs of a client
WRITERS = 3
KEYS_EACH = 24  # enough to have some on every cache node
OPEN_SESSIONS = 20  # So a session that ends during a fault may have begun before it.
UNKNOWN = object()


@dataclass(frozen=True)
class Request:
    begun: float
    seconds: float
    method: str
    failed: bool


@dataclass(frozen=True)
class Seen:
    """What the clients saw in a span of time."""

    writes: int
    failed: int
    longest_wait: float
    wrong: list[str]

    def __str__(self) -> str:
        return f"{self.writes} plain writes, {self.failed} requests failed, longest wait {self.longest_wait:.1f} s"


class PlainClients:
    """`with PlainClients(address, prefix) as clients:` runs them until the end of the block."""

    def __init__(self, address: tuple[str, int], prefix: str) -> None:
        self.address = address
        self.url = f"http://{address[0]}:{address[1]}"
        self.prefix = prefix
        # The threads only append to these lists.
        self.requests: list[Request] = []
        self.wrong: list[tuple[float, str]] = []
        self.ended_sessions: list[str] = []
        self.adds: list[bool] = []  # whether each was acknowledged
        self.errors: list[Exception] = []
        self.stopping = threading.Event()
        jobs = [*(lambda n=n: self._write_and_read(n) for n in range(WRITERS)), self._end_sessions, *[self._count] * 2]
        self.threads = [threading.Thread(target=self._run, args=(job,), daemon=True) for job in jobs]

    def __enter__(self) -> "PlainClients":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        if self.errors:
            raise self.errors[0]

    def seen(self, since: float = 0) -> Seen:
        """Covers the requests that ended after this moment of `time.monotonic()`."""
        requests = [each for each in self.requests if each.begun + each.seconds >= since]
        return Seen(
            writes=sum(each.method != "GET" and not each.failed for each in requests),
            failed=sum(each.failed for each in requests),
            longest_wait=max((each.seconds for each in requests), default=0),
            wrong=[what for at, what in self.wrong if at >= since],
        )

    def final_breaches(self) -> list[str]:
        """Judges the sessions and the counter, once the clients have stopped and no write is queued."""
        with Store(self.url) as store:
            breaches = [f"{key} is back" for key in store.get_many(self.ended_sessions)]
            entry = store.get(f"{self.prefix}/counter")
        counted = entry.value if entry else 0
        if not sum(self.adds) <= counted <= len(self.adds):
            breaches.append(f"the counter is {counted} after {sum(self.adds)} acknowledged adds of {len(self.adds)}")
        return breaches

    def summary(self) -> str:
        return (
            f"{self.seen()}, {len(self.wrong)} wrong answers, {len(self.ended_sessions)} ended sessions, "
            f"{sum(self.adds)} acknowledged adds under a lock and {self.adds.count(False)} with an unknown outcome"
        )

    def _run(self, job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:  # noqa: BLE001 (It is raised again at the end of the block.)
            self.errors.append(error)

    def _goes_on(self) -> bool:
        return not self.stopping.wait(PAUSE_SECONDS)

    def _ask(self, client: Client, method: str, key: str, body: bytes | None = None) -> object:
        """Returns the body, None for a 404, or UNKNOWN for a failure."""
        begun, answer = time.monotonic(), UNKNOWN
        # An AssertionError is an answer that broke off, or none in time.
        with contextlib.suppress(Closed, OSError, AssertionError):
            response = client.request(method, f"/store/{key}" + ("?raw" if method == "GET" else ""), {}, body)
            answer = response.body if response.status // 100 == 2 else None if response.status == 404 else UNKNOWN
        self.requests.append(Request(begun, time.monotonic() - begun, method, answer is UNKNOWN))
        return answer

    def _write_and_read(self, writer: int) -> None:
        """Each key is read before its write too, so that the cache has the value that the write replaces."""
        new_keys = (f"{self.prefix}-{writer}-{number}" for number in itertools.count())
        stored: dict[str, bytes | None] = dict.fromkeys(itertools.islice(new_keys, KEYS_EACH))
        with contextlib.closing(Client(self.address)) as client:
            for number in itertools.count():
                if not self._goes_on():
                    return
                key = next(iter(stored))
                self._expect(client, key, stored.pop(key))
                value = None if number % 5 == 0 else str(number).encode()
                if self._ask(client, "PUT" if value else "DELETE", key, value) is UNKNOWN:
                    key, value = next(new_keys), None  # The failed write may still take effect.
                self._expect(client, key, value)
                stored[key] = value

    def _expect(self, client: Client, key: str, value: bytes | None) -> None:
        if (answer := self._ask(client, "GET", key)) not in (UNKNOWN, value):
            self.wrong.append((time.monotonic(), f"old read of {key}: {answer!r} after {value!r} was acknowledged"))

    def _end_sessions(self) -> None:
        def add_to_cart(session: dict[str, list[str]] | None) -> dict[str, list[str]]:
            if session is None:
                raise LookupError("the session has ended")
            return {"cart": [*session["cart"], "figs"]}

        open_sessions: collections.deque[str] = collections.deque()
        with Store(self.url) as one, Store(self.url) as another:
            for number in itertools.count():
                if not self._goes_on():
                    return
                with contextlib.suppress(ArmazemError, LookupError):
                    one.put(key := f"{self.prefix}/sessions/{number}", {"cart": []})
                    open_sessions.append(key)
                    if len(open_sessions) <= OPEN_SESSIONS:
                        continue
                    one.delete(key := open_sessions.popleft())
                    self.ended_sessions.append(key)
                    another.update(key, add_to_cart)
                    self.wrong.append((time.monotonic(), f"{key} was changed after it had ended"))

    def _count(self) -> None:
        key = f"{self.prefix}/counter"
        with Store(self.url, timeout=60) as store:
            while self._goes_on():
                with contextlib.suppress(ArmazemError), store.lock(f"{key}/lock", ttl=90, wait=1):
                    entry, acknowledged = store.get(key), False
                    try:
                        store.put(key, (entry.value if entry else 0) + 1)
                        acknowledged = True
                    finally:
                        self.adds.append(acknowledged)
