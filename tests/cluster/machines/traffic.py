"""Load on all machines: the fault campaign's recording clients, and probes that measure how long clients pause."""

import contextlib
import http.client
import itertools
import os
import ssl
import subprocess
import threading
import time
import types
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from cluster.component import program as system_program
from faults.clients import Clients
from faults.programs import program
from machines.operator_at_work import Operator
from support.api_keys import bearer
from support.resp import RespConnection
from support.wait import until

CACHE_TTL_SECONDS = 10
PORT, REDIS_PORT = 8000, 6379
VALUE = "a value that nobody may see on the wire"
PROBE_SECONDS = 3
SERVED_SECONDS = 240
HTTP_PROBES = {
    "strong read": ("GET", {"Cache-Control": "no-cache"}, (200, 404)),
    "write": ("PUT", {}, (200, 201)),
}
REDIS_PROBES = {"Redis GET": ("GET",), "Redis SET": ("SET", VALUE)}
# The recording clients speak no TLS, and only to 127.0.0.1.
ADAPTER = "defaults\n mode tcp\n retries 0\n timeout connect 2s\n timeout client 1h\n timeout server 1h\n"
seeds = itertools.count(1)


class Probe(threading.Thread):
    """One kind of request to one machine, four times a second."""

    def __init__(self, operator: Operator, number: int, kind: str) -> None:
        super().__init__(daemon=True)
        self.operator, self.number, self.kind = operator, number, kind
        self.context = ssl.create_default_context(cafile=operator.bundles / "ca.pem")
        self.key, self.api_key = f"probe-{number}-{kind.replace(' ', '-')}", operator.api_key()
        self.served: list[tuple[float, float]] = []  # begin and end of each request that succeeded
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(0.25):
            with contextlib.suppress(OSError, http.client.HTTPException), self.connect() as succeeds:
                while not self.stopping.is_set():
                    begin = time.monotonic()
                    if succeeds():
                        self.served.append((begin, time.monotonic()))
                    self.stopping.wait(0.25)

    @contextlib.contextmanager
    def connect(self):
        address = self.operator.hosts[self.number].address
        if self.kind in HTTP_PROBES:
            method, headers, good = HTTP_PROBES[self.kind]
            connection = http.client.HTTPSConnection(address, PORT, timeout=PROBE_SECONDS, context=self.context)

            def request() -> bool:
                body = VALUE if method == "PUT" else None
                connection.request(method, f"/store/{self.key}", body, headers | bearer(self.api_key))
                answer = connection.getresponse()
                answer.read()
                return answer.status in good

            with contextlib.closing(connection):
                yield request
            return

        def wrap(plain):
            plain.settimeout(PROBE_SECONDS)
            return self.context.wrap_socket(plain, server_hostname=address)

        command, *more = REDIS_PROBES[self.kind]
        with RespConnection((address, REDIS_PORT), wrap) as redis:
            redis("AUTH", self.api_key)
            yield lambda: not hasattr(redis(command, self.key, *more), "text")

    def longest_pause(self, since: float) -> float:
        moments = [since, *(end for _, end in self.served if end > since), time.monotonic()]
        return max(later - earlier for earlier, later in itertools.pairwise(moments))


class Traffic:
    def __init__(self, operator: Operator, folder: Path, redis: bool) -> None:
        self.operator, self.folder, self.redis = operator, folder, redis
        self.numbers = range(len(operator.hosts))
        self.adapter = None
        kinds = [*HTTP_PROBES, *(REDIS_PROBES if redis else [])]
        self.probes = [Probe(operator, number, kind) for number in self.numbers for kind in kinds]

    def start(self) -> None:
        self.point_at_the_machines()
        ports = [PORT + number for number in self.numbers]
        redis_ports = [REDIS_PORT + number for number in self.numbers] * self.redis
        options = types.SimpleNamespace(seed=next(seeds), clients=3 * len(ports), rate=100)
        with mock.patch.dict(os.environ, FAULT_CLIENTS_API_KEY=self.operator.api_key()):
            self.clients = Clients(ports, self.folder, options, redis_ports)
        for probe in self.probes:
            probe.start()

    def point_at_the_machines(self) -> None:
        self.stop_adapter()
        tls = f"ssl ca-file {self.operator.bundles / 'ca.pem'} verify required"
        ways = [
            f"listen to-{port + number}\n bind 127.0.0.1:{port + number}\n server it {host.address}:{port} {tls}\n"
            for number, host in enumerate(self.operator.hosts)
            for port in (PORT, REDIS_PORT)
        ]
        config = self.folder / "adapter.cfg"
        config.write_text("".join(["global\n nbthread 1\n maxconn 400\n", ADAPTER, *ways]))
        self.adapter = subprocess.Popen([system_program("haproxy", package="haproxy"), "-db", "-f", config])

    def stop_adapter(self) -> None:
        if self.adapter:
            self.adapter.kill()
            self.adapter.wait()

    def wait_until_served(self, numbers, at_least_seconds: float = 0) -> None:
        """Until the clients of these machines get answers of every kind, several times."""
        since = time.monotonic() + at_least_seconds
        probes = [probe for probe in self.probes if probe.number in numbers]

        def waiting() -> list[str]:
            return [probe.key for probe in probes if sum(begin > since for begin, _ in probe.served) < 4]

        with contextlib.suppress(AssertionError):
            until(lambda: not waiting(), SERVED_SECONDS, "answers", every=0.25)
        assert not waiting(), f"not served: {waiting()}\n{self.operator.status(self.operator.hosts[numbers[0]])}"

    def pauses(self, numbers, since: float) -> dict[str, float]:
        """For each kind of request, the longest time without a success at one of these machines."""
        found: dict[str, float] = {}
        for probe in self.probes:
            if probe.number in numbers:
                found[probe.kind] = max(found.get(probe.kind, 0), probe.longest_pause(since))
        return found

    def judge(self) -> str:
        self.stop_probes()
        self.finished = finished = self.clients.command("finish", 120)
        for counts in [finished["counts"], *[finished["redis"]] * self.redis]:
            assert min(counts["reads"], counts["applied"]) > 50, f"a history without answers proves nothing: {finished}"
        ended = time.monotonic()

        def is_settled() -> bool:
            """The broker counts every 5 s, and an entry of the cache may be wrong for its lifetime."""
            nonlocal ended
            if any(queue.get("messages", 1) for queue in self.operator.queues().values()):
                ended = time.monotonic()
            return time.monotonic() - ended > CACHE_TTL_SECONDS + 1

        until(is_settled, SERVED_SECONDS, "empty queues, without dead letters", every=2)
        self.clients.command("finals", 600)
        histories = sorted(self.folder.glob("history-*.jsonl"))
        check = [program("armazem-check"), "--ttl", str(CACHE_TTL_SECONDS), "--margin", "5", *histories]
        done = subprocess.run(check, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        assert done.returncode == 0, done.stdout
        return f"{done.stdout.splitlines()[-1]}\n{finished['counts']}"

    def stop_probes(self) -> None:
        for probe in self.probes:
            probe.stopping.set()

    def close(self) -> None:
        self.stop_probes()
        self.stop_adapter()
        self.clients.close()


@contextlib.contextmanager
def traffic(operator: Operator, folder: Path, redis: bool = True) -> Iterator[Traffic]:
    """The history checker judges it at the end."""
    with operator.network.entered():
        running = Traffic(operator, folder, redis)
        running.start()
        with contextlib.closing(running):
            running.wait_until_served(running.numbers)
            yield running
            running.wait_until_served(running.numbers)
            print(running.judge())
