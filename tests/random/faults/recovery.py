"""The proof that a cluster has recovered: writes and reads of every kind succeed again, through every way in."""
import itertools
import os
import time

from support.client import Client
from support.http_raw import Closed
from support.resp import RespConnection
from support.wait import SCALE

APPLIED = (200, 201)
PATIENCE_MAX = 5


def patience():
    """How much longer things may take than on a machine of our own: by how many more want to run than can."""
    return SCALE * min(PATIENCE_MAX, max(1, os.getloadavg()[0] / (8 * os.cpu_count())))


def redis_ports(cluster):
    """That of HAProxy, then those of the APIs."""
    return [cluster.settings.choices.redis_port, *(api.redis_port for api in cluster.tiers["api"].components)]


class Recovery:
    def __init__(self, cluster):
        ports = cluster.settings.ports
        self.front = ("127.0.0.1", ports.of("nginx"))
        self.apis = [("127.0.0.1", ports.of("api", number)) for number in range(1, cluster.settings.choices.apis + 1)]
        self.redis_ports = redis_ports(cluster)
        self.numbers = itertools.count()

    def complaint(self):
        """None when one round of everything succeeds, else what did not."""
        for address in [self.front, *self.apis]:
            client = Client(address)
            try:
                complaint = self._round(client, f"probe-{next(self.numbers)}")
            except (Closed, AssertionError, OSError) as error:
                complaint = f"no answer: {error}"
            finally:
                client.close()
            if complaint:
                return f"{address[1]}: {complaint}"
        for port in self.redis_ports:
            if complaint := self._redis_round(port, f"probe-{next(self.numbers)}"):
                return f"{port}: {complaint}"
        return None

    @staticmethod
    def _redis_round(port, key):
        try:
            with RespConnection(("127.0.0.1", port)) as redis:
                answers = [redis("SET", key, 1), redis("GET", key), redis("DEL", key)]
        except OSError as error:
            return f"no answer: {error}"
        return None if answers == ["OK", b"1", 1] else f"SET, GET, DEL: {answers}"

    @staticmethod
    def _round(client, key):
        put = client.put(key, b"1")
        if put.status not in APPLIED:
            return f"PUT {put.status}"
        version = put.header("Armazem-Version")
        levels = {"cached": {}, "session": {"Armazem-Min-Version": version}, "strong": {"Cache-Control": "no-cache"}}
        for level, headers in levels.items():
            got = client.get(key, headers, "?raw")  # of a new key: no cache can have an older answer
            if got.status != 200 or got.body != b"1":
                return f"{level} GET {got.status}"
        swapped = client.put(key, b"2", {"If-Match": f'"{version}"'})
        if swapped.status not in APPLIED:
            return f"conditional PUT {swapped.status}"
        removed = client.delete(key)
        return None if removed.status == 204 else f"DELETE {removed.status}"

    def wait(self, seconds):
        """Until a round that began after this call has succeeded; the seconds that took."""
        begun = time.monotonic()
        while True:
            complaint = self.complaint()
            if complaint is None:
                return time.monotonic() - begun
            passed = time.monotonic() - begun
            assert passed < seconds * patience(), f"not recovered within {passed:.0f} s: {complaint}"
            time.sleep(0.05)
