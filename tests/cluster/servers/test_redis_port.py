"""./start.sh --cluster --redis-port N: clients see one standalone Redis, with the data of HTTP."""

import contextlib
import os
import re
import select
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster import Cluster
from cluster.ports import LOOPBACK, Ports, is_free, pick_base
from cluster.settings import ROOT
from support.client import Client
from support.cluster_view import ClusterView
from support.metrics import fetch_metrics
from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.wait import until
from support.waiting import drop_all_packets, reset_at_close, waiting_clients
from support.watching import EventStream


def start(data: Path, *options: object) -> tuple[int, str]:
    """Without the part of start.sh that installs and builds: it would replace the program under test."""
    done = subprocess.run(
        [sys.executable, "-m", "cluster", "start", "--data", data, *map(str, options)],
        cwd=ROOT,
        env=os.environ | {"PYTHONPATH": "scripts"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1200,
        check=False,
    )
    return done.returncode, done.stdout


@dataclass
class Started:
    cluster: Cluster
    view: ClusterView
    port: int
    first_words: str

    def balanced(self) -> RespConnection:
        return RespConnection((LOOPBACK, self.port))

    def api(self, number: int) -> RespConnection:
        return RespConnection((LOOPBACK, self.cluster.settings.ports.of("api-resp", number)))

    def http(self) -> contextlib.closing[Client]:
        return contextlib.closing(Client(self.view.front()))


@pytest.fixture(scope="module")
def started(module_scratch: Path) -> Iterator[Started]:
    data, base = module_scratch / "data", pick_base()
    port = Ports(base).of("haproxy-resp")
    sizes = ["--apis", 2, "--workers", 1, "--sql", "single"]
    try:
        code, text = start(data, "--port", base, "--port-base", base, "--redis-port", port, *sizes)
        assert code == 0, text
        cluster = Cluster.load(data)
        yield Started(cluster, ClusterView(cluster), port, text)
    finally:
        if cluster := Cluster.load(data):
            cluster.stop()


def test_the_start_checks_the_port_and_prints_a_line_that_works(started: Started) -> None:
    assert re.search("check passed: .*Redis port", started.first_words), started.first_words
    [line] = re.findall(r"redis-cli .*", started.first_words)
    assert subprocess.run(line, shell=True, capture_output=True, text=True, timeout=60, check=True).stdout == "OK\n"
    code, status = start(started.cluster.settings.data, "--status")
    assert code == 0 and line in status, status


def test_each_protocol_and_a_watch_see_what_the_other_wrote(started: Started, key: str) -> None:
    watch = EventStream(started.view.front(), f"key={key}")
    with contextlib.closing(watch), started.http() as client, started.balanced() as redis:
        first = client.put(key, b"41", {"Prefer": "wait=30"})
        assert first.status == 201 and client.get(key, {}, "?raw").body == b"41"  # the cache has it now
        assert redis("INCR", key) == 42
        second = client.get(key, {}, "?raw")
        assert second.body == b"42"
        assert redis("DEL", key) == 1
        assert client.get(key).status == 404
        events = [watch.next() for _ in range(3)]
    assert [event.kind for event in events] == ["put", "put", "delete"]
    assert [f'"{event.data["version"]}"' for event in events[:2]] == [first.header("ETag"), second.header("ETag")]


def test_a_scan_continues_at_another_process(started: Started, key: str) -> None:
    names = [f"{key}/{number:04}".encode() for number in range(2500)]
    with started.api(1) as one, started.api(2) as other:
        assert set(one.pipeline([("SET", name, 1) for name in names])) == {"OK"}
        cursor, pages = b"0", []
        while cursor != b"0" or not pages:
            cursor, page = (one, other)[len(pages) % 2]("SCAN", cursor, "MATCH", f"{key}/*", "COUNT", 100)
            pages.append(page)
    assert len(pages) >= 3 and sorted(name for page in pages for name in page) == names


def test_a_script_that_one_process_loaded_runs_at_another(started: Started, key: str) -> None:
    with started.api(1) as one, started.api(2) as other:
        digest = one("SCRIPT", "LOAD", "return redis.call('INCRBY', KEYS[1], ARGV[1])")
        assert [redis("EVALSHA", digest, 1, key, 5) for redis in (other, one)] == [5, 10]


def test_watch_notices_a_write_at_another_process(started: Started, key: str) -> None:
    with started.api(1) as one, started.api(2) as other:
        assert [one("WATCH", key), other("SET", key, "theirs")] == ["OK", "OK"]
        assert one.pipeline([["MULTI"], ["SET", key, "mine"], ["EXEC"]])[-1].value is None
        assert one("GET", key) == b"theirs"


def test_a_wait_outlasts_the_timeouts_of_the_proxy(started: Started, key: str) -> None:
    """HAProxy ends a silent connection after 10 s, unless it counts as a tunnel."""
    with started.balanced() as waiter, started.balanced() as subscriber, started.balanced() as writer:
        waiter.send(encode("BLPOP", key, 0))
        assert subscriber("SUBSCRIBE", key)[2] == 1
        assert writer("BLPOP", f"{key}-pause", 11) == NULL_ARRAY
        writer.pipeline([("RPUSH", key, "job"), ("PUBLISH", key, "news")])
        assert waiter.read() == [key.encode(), b"job"]
        assert subscriber.read() == [b"message", key.encode(), b"news"]


def test_the_proxy_shows_that_a_waiting_client_has_closed(started: Started, key: str) -> None:
    def waiting() -> float:
        return sum(waiting_clients(started.view.api(number)) for number in (1, 2))

    with started.balanced() as waiter:
        waiter.send(encode("BLPOP", key, 0))
        until(lambda: waiting() == 1, 20, "the client to wait")
    until(lambda: waiting() == 0, 20, "its API to notice the close")


def test_the_api_learns_the_address_of_the_client(started: Started) -> None:
    with socket.create_connection((LOOPBACK, started.port), 60, ("127.0.0.7", 0)) as connection:
        connection.sendall(encode("CLIENT", "INFO") + encode("QUIT"))
        with connection.makefile("rb") as answers:
            assert re.match(rb"\$\d+\r\nid=\d+ addr=127\.0\.0\.7:", answers.read())


def test_connections_are_spread_and_new_ones_avoid_a_dead_api(started: Started, key: str) -> None:
    with started.balanced() as one, started.balanced() as other:
        assert [one("PING"), other("PING")] == ["PONG", "PONG"]
        assert all(fetch_metrics(started.view.api(number)).value("armazem_resp_connections") for number in (1, 2))
    started.cluster.kill("api-1")
    try:
        for count in range(1, 7):
            with started.balanced() as redis:
                assert redis("INCR", key) == count
    finally:
        started.view.heal()


def test_a_client_may_pause_within_an_answer(started: Started, key: str) -> None:
    """The answer is more than the client's buffer takes, and fits into the buffers on its way."""
    value = os.urandom(1 << 20)
    with started.balanced() as redis:
        assert redis("SET", key, value) == "OK"
        redis.send(encode("GET", key))
        end_of_connection = select.poll()
        end_of_connection.register(redis.socket, select.POLLRDHUP)
        assert end_of_connection.poll(40_000) == []
        assert redis.read() == value
        assert redis("PING") == "PONG"


def test_without_the_store_commands_wait_and_connections_stay(started: Started, key: str) -> None:
    with started.balanced() as redis, contextlib.ExitStack() as stack:
        assert redis("GET", key) == NULL
        started.cluster.stop("sql", "rabbitmq")
        try:
            haproxy = started.cluster.components["haproxy"]
            until(lambda: set(haproxy.servers(["resp"]).values()) == {"DOWN"}, 60, "no API to be ready", every=0.2)
            late = stack.enter_context(started.balanced())
            assert late("PING") == "PONG"
            for each in redis, late:
                each.send(encode("INCR", key))
            started.cluster.start("sql")
            assert {redis.read(), late.read()} == {1, 2}
        finally:
            started.view.heal()


def test_the_port_is_turned_off_and_on_and_the_data_stays(started: Started, key: str) -> None:
    data = started.cluster.settings.data
    with started.balanced() as redis:
        assert redis("SET", key, "kept") == "OK"
    code, text = start(data, "--redis-port", "none")
    assert code == 1 and "stop it first" in text, text

    started.cluster.stop()
    code, text = start(data, "--redis-port", "none")
    assert code == 0 and "redis-cli" not in text, text
    assert is_free(started.port) and is_free(started.cluster.settings.ports.of("api-resp", 1))
    with started.http() as client:
        assert client.get(key, {}, "?raw").body == b"kept"

    started.cluster.stop()
    with socket.create_server((LOOPBACK, started.port)):
        code, text = start(data, "--redis-port", started.port)
    assert code == 1 and f"port {started.port}, needed for --redis-port, is taken" in text, text
    assert not any(part.running() for part in started.cluster.components.values())

    code, text = start(data, "--redis-port", started.port)
    assert code == 0, text
    with started.balanced() as redis:
        assert redis("GET", key) == b"kept"


def test_the_jobs_of_workers_that_vanish_return_and_no_others(started: Started, key: str) -> None:
    jobs = [b"job %d" % number for number in range(10)]
    with started.balanced() as redis, contextlib.ExitStack() as stack:
        assert redis("RPUSH", key, "done", "done", "done") == 3
        with started.balanced() as closing, started.balanced() as jedis:
            busy = stack.enter_context(started.balanced())
            assert [worker("BRPOP", key, 0)[1] for worker in (closing, jedis, busy)] == [b"done"] * 3
            reset_at_close(jedis.socket)
        workers = [stack.enter_context(started.balanced()) for _ in jobs]
        for worker in workers:
            worker.send(encode("BRPOP", key, 0))
        until(lambda: sum(waiting_clients(started.view.api(number)) for number in (1, 2)) == 10, 20, "ten waiters")
        for worker in workers:
            drop_all_packets(worker.socket)
        redis("RPUSH", key, *jobs)
        until(lambda: redis("LLEN", key) == 0, 20, "the pops")
        until(lambda: redis("LLEN", key) > 0, 60, "the first job to return")
        busy.close()
        assert sorted(redis("BRPOP", key, 10)[1] for _ in jobs) == jobs
        assert redis("BRPOP", key, 2) == NULL_ARRAY
