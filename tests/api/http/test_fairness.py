"""No client can harm another: each attack runs beside a client that reads and writes, whose requests all succeed in time."""
import contextlib
import json
import multiprocessing
import random
import select
import time

import pytest

from support.api_keys import bearer, create
from support.checks import assert_alive, assert_problem
from support.http_raw import Closed, RawConnection, request_bytes
from support.server import run_to_exit
from support.wait import until

MiB = 1 << 20
JSON = {"Content-Type": "application/json"}
# Of the other client's reads, at the 99th percentile. Counted is the time in which the server's loops ran: on a busy
# machine they wait for a processor, too, whatever the server does. Writes are not timed: while one waits for the disk, the
# loop rightly works for the attacker.
P99_SECONDS = 0.05
ATTACKERS = 4
# At one request per second, a client must wait more than a minute after this batch.
HUNDRED_READS = json.dumps({"operations": [{"op": "get", "key": f"k{n}"} for n in range(100)]}).encode()
SMALL_LIMITS = ("--max-connections", "600", "--memory-budget", "128MiB")


class Client:
    """Who the server takes for one client: an address of this machine, or an API key."""

    def __init__(self, server, source=None, key=None):
        self.server, self.source = server, source
        self.headers = bearer(key) if key else {}

    def connect(self):
        return RawConnection(self.server.address, source=self.source)

    def request(self, method, target, headers=(), body=None):
        return request_bytes(method, target, {**dict(headers), **self.headers}, body)

    def ask(self, *request):
        with self.connect() as connection:
            return connection.exchange(self.request(*request))

    def p99(self, seconds):
        """Of reads of a small value, between two writes; each must succeed."""
        times = []
        put, get = self.request("PUT", "/store/work", (), b"small"), self.request("GET", "/store/work?raw")
        with self.connect() as connection:
            assert connection.exchange(put).status in (200, 201)
            end = time.monotonic() + seconds
            while not times or time.monotonic() < end:
                begun = self.server.busy_seconds("http-")
                response = connection.exchange(get)
                times.append(self.server.busy_seconds("http-") - begun)
                assert response.status == 200, response
            assert connection.exchange(put).status == 200
        return sorted(times)[int(len(times) * 0.99)]


@pytest.fixture(params=["low-key", "no-key"])
def clients(request, start_server, tmp_path):
    """(attacker, worker) at a new server. The attacker has another address, and a key that may only read under low/, or none."""
    def start(*options):
        if request.param == "no-key":
            server = start_server(*options)
            return Client(server, source="127.0.0.2"), Client(server)
        file = tmp_path / "keys.jsonl"
        low = create(file, "--allow", "read", "--prefix", "low/")
        full = create(file, "--allow", "read,write,delete")
        server = start_server("--keys", file, *options)
        return Client(server, source="127.0.0.2", key=low), Client(server, key=full)
    return start


@contextlib.contextmanager
def repeated(attack):
    """Several processes repeat `attack()`; what fails there is no concern of the others."""
    def repeat():
        while True:
            with contextlib.suppress(OSError, AssertionError, Closed):
                attack()

    # Not threads: Python runs one at a time, and the worker would wait for the attackers' turns.
    processes = [multiprocessing.get_context("fork").Process(target=repeat, daemon=True) for _ in range(ATTACKERS)]
    for process in processes:
        process.start()
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.join()


def pipeline(attacker, *request):
    """Sends a request again and again without waiting, and drops whatever comes."""
    wire = attacker.request(*request) * 100
    with attacker.connect() as connection:
        connection.socket.setblocking(False)
        while True:
            readable, writable, _ = select.select([connection.socket], [connection.socket], [])
            if readable and not connection.socket.recv(1 << 20):
                return
            if writable:
                connection.socket.send(wire)


def exchange(attacker, *request):
    wire = attacker.request(*request)
    with attacker.connect() as connection:
        while connection.send(wire):
            connection.read()


def hold(attacker, count, wire):
    """Sends something on many connections, takes no answer, and stays for a while."""
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            connection = stack.enter_context(attacker.connect())
            connection.socket.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                connection.socket.send(wire)
        time.sleep(60)  # the attack itself; its process is killed


NUMBERS = b"[" + b"1," * 500_000 + b"1]"  # what JSON costs most time for
# Never applied, so it costs the disk nothing.
PUTS = b'{"operations":[%s]}' % b",".join(
    [b'{"op":"put","key":"a","if_match":"01a20aa1-2b37-7000-b98c-a39308cd9663","value":%s}' % NUMBERS] * 7)
READS = json.dumps({"operations": [{"op": "get", "key": "low/large"}] * 32}).encode()

# Each waits for the store, and changes nothing there.
SMALL_PUTS = json.dumps({"operations": [{"op": "put", "key": f"k{n}", "if_match": "*", "value": 1} for n in range(1000)]}).encode()

ATTACKS = {
    "pipelined-gzip": lambda a: pipeline(a, "GET", "/store/low/text?raw", {"Accept-Encoding": "gzip"}),
    "batches-of-numbers": lambda a: exchange(a, "POST", "/batch", JSON, PUTS),
    "number-value": lambda a: exchange(a, "PUT", "/store", JSON, b'{"key":"a","value":%s}' % NUMBERS),
    "pages-without-gzip": lambda a: exchange(a, "GET", "/swagger-ui/swagger-ui-bundle.js"),
    "announced-bodies": lambda a: hold(a, 20, a.request("POST", "/batch", {**JSON, "Content-Length": str(8_000_000)})),
    "unread-batches": lambda a: hold(a, 20, a.request("POST", "/batch", JSON, READS)),
    "unread-streams": lambda a: hold(a, 20, a.request("GET", "/store?prefix=low/", {"Accept": "application/x-ndjson"})),
    "unread-values": lambda a: hold(a, 20, a.request("GET", "/store/low/large?raw") * 20),
    "unread-ranges": lambda a: hold(a, 20, a.request("GET", "/store/low/large?raw", {"Range": "bytes=0-100000"}) * 20),
    "many-small-writes": lambda a: hold(a, 20, a.request("POST", "/batch", JSON, SMALL_PUTS) * 20),
    "silent-connections": lambda a: hold(a, 200, b""),
}


def prepare(worker):
    text = json.dumps(list(range(20_000))).encode()
    assert worker.ask("PUT", "/store/low/text", {"Content-Type": "text/plain"}, text).status == 201
    for name in ("low/large", "low/large-2", "low/large-3", "large"):
        assert worker.ask("PUT", f"/store/{name}", (), b"\1" * MiB).status == 201  # six times that in JSON


@pytest.mark.slow
@pytest.mark.parametrize("attack", ATTACKS)
def test_others_are_served_in_time(clients, attack):
    """On one thread, so that the others cannot be lucky. Limits are small, so that a few connections can reach them."""
    attacker, worker = clients("--threads", "1", *SMALL_LIMITS)
    prepare(worker)
    with repeated(lambda: ATTACKS[attack](attacker)):
        # On a busy machine an attack arrives in bursts, so one of several seconds must do. If a client can harm others, none does.
        p99 = []
        while len(p99) < 10 and min(p99, default=1) >= P99_SECONDS:
            p99.append(worker.p99(1))
        assert p99[-1] < P99_SECONDS, p99
        assert worker.ask("PUT", "/store/large", (), b"x" * MiB).status == 200, "large ones are served as well"
        assert worker.ask("GET", "/store/large?raw").body == b"x" * MiB


@pytest.mark.slow
@pytest.mark.parametrize("attack", ATTACKS)
def test_memory_is_bounded_and_comes_back(start_server, attack):
    """In memory, so that what the store keeps does not change."""
    kept_by_a_thread = 16 * MiB  # by glibc, for its next large buffers
    server = start_server("--store", "memory", "--threads", "1", *SMALL_LIMITS)
    attacker, worker = Client(server, source="127.0.0.2"), Client(server)
    prepare(worker)
    worker.p99(0.3)
    before = server.resident_bytes
    with repeated(lambda: ATTACKS[attack](attacker)):
        worker.p99(1)
        during = server.resident_bytes
    assert during < memory_allowed(), f"{during >> 20} MiB"
    until(lambda: server.resident_bytes < 1.1 * before + kept_by_a_thread, 180, f"back to {before >> 20} MiB; during the attack {during >> 20} MiB")


def memory_allowed():
    """What the limits add up to, without the store's own, which is not used here."""
    environment = {"ARMAZEM_" + name[2:].upper().replace("-", "_"): value for name, value in zip(SMALL_LIMITS[::2], SMALL_LIMITS[1::2])}
    code, printed = run_to_exit("settings", "--memory", env={**environment, "ARMAZEM_STORE": "memory"})
    assert code == 0, printed
    parts = [int(line.split()[0]) for line in printed.splitlines()]
    assert printed.splitlines()[-1].split()[1] == "total" and sum(parts[:-1]) == parts[-1], printed
    return parts[-1]


def test_a_rate_counts_each_operation_of_a_batch(start_server):
    server = start_server("--rate-per-address", "1:100")
    worker = Client(server)
    puts = json.dumps({"operations": [{"op": "put", "key": f"k{n}", "value": "x"} for n in range(1000)]}).encode()
    assert worker.ask("POST", "/batch", JSON, puts).status == 200, "one batch may be larger than the burst"
    refused = worker.ask("POST", "/batch", JSON, puts)
    assert_problem(refused, 429, "too-many-requests")
    assert 800 <= int(refused.header("Retry-After")) <= 1000


def test_a_batch_is_possible_at_any_rate(start_server):
    worker = Client(start_server("--rate-per-address", "1"))
    assert worker.ask("POST", "/batch", JSON, HUNDRED_READS).status == 200
    assert_problem(worker.ask("POST", "/batch", JSON, HUNDRED_READS), 429, "too-many-requests")


def test_limits_count_the_client_behind_a_trusted_proxy(start_server):
    """Without --trusted-proxies, anybody could write the header and be many clients."""
    for trusted, served in (("127.0.0.0/8", 200), ("none", 429)):
        proxy = Client(start_server("--rate-per-address", "1:5", "--trusted-proxies", trusted))
        assert proxy.ask("POST", "/batch", {**JSON, "X-Forwarded-For": "10.0.0.1, 203.0.113.7"}, HUNDRED_READS).status == 200
        assert proxy.ask("GET", "/store", {"X-Forwarded-For": "10.0.0.2, 203.0.113.7"}).status == 429
        assert proxy.ask("GET", "/store", {"X-Forwarded-For": "203.0.113.8"}).status == served


def test_a_client_that_never_reads_is_cut(start_server):
    """Reads and deletes in turns: a request that waits for the store must not hide that nobody takes the answers."""
    server = start_server("--send-timeout", "1s")
    greedy = Client(server)
    assert greedy.ask("PUT", "/store/text", (), b"x" * 15_000).status == 201
    pair = greedy.request("GET", "/store/text?raw") + greedy.request("DELETE", "/store/none")
    with greedy.connect() as connection:
        connection.socket.setblocking(False)

        def cut():
            try:
                while connection.socket.send(pair * 100):
                    pass
            except BlockingIOError:
                return False
            except OSError:
                return True

        until(cut, 25, "the connection is cut")
    assert_alive(server.address)


@pytest.mark.slow
def test_a_busy_client_that_never_reads_is_cut(start_server):
    """Its requests cost so much time that others go first. Waiting for its turn must not end the bound on sending."""
    server = start_server("--send-timeout", "1s", *(f"--{name}-timeout=1h" for name in ("idle", "header", "body")))
    greedy = Client(server)
    text = random.Random(1).randbytes(4500).hex() * 14  # 126,000 bytes: slow to compress, and small then
    assert greedy.ask("PUT", "/store/text", {"Content-Type": "text/plain"}, text.encode()).status == 201
    read = greedy.request("GET", "/store/text?raw", {"Accept-Encoding": "gzip"})
    with contextlib.ExitStack() as stack:
        left = {stack.enter_context(greedy.connect()).socket: (read * (n % 3 + 1) + greedy.request("DELETE", "/store/none")) * 100
                for n in range(12)}
        for connection in left:
            connection.setblocking(False)

        def all_cut():
            for connection, wire in list(left.items()):
                try:
                    connection.send(wire)
                except BlockingIOError:
                    pass
                except OSError:
                    del left[connection]
            return not left

        until(all_cut, 300, "all connections are cut")


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["answer", "body", "refused-batch"])
def test_idle_connections_hold_no_memory(start_server, kind):
    """Each connection once carries a mebibyte and then rests: what it was for is over, so its memory is free."""
    connections = 150
    server = start_server("--store", "memory")
    client = Client(server)
    client.ask("PUT", "/store/large", (), b"x" * MiB)
    request = {
        "answer": client.request("GET", "/store/large?raw"),
        "body": client.request("PUT", "/store/large", (), b"x" * MiB),
        "refused-batch": client.request("POST", "/batch", JSON, b" " * MiB),
    }[kind]
    before = server.resident_bytes
    with contextlib.ExitStack() as stack:
        for _ in range(connections):
            assert stack.enter_context(client.connect()).exchange(request).status in (200, 400)
        until(lambda: server.resident_bytes - before < connections * MiB / 4, 30, "the memory of idle connections is free")
