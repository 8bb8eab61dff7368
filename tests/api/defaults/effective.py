"""What a server really uses for the settings whose default is `auto`.

Each probe returns its findings by name. A name is the setting, a comma, and the conditions. `prefix` can run another
program instead of today's.
"""

import configparser
import contextlib
import os
import pty
import re
import select
import socket
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from compatibility.servers import Unavailable, armazem
from support.client import Client
from support.commands import start
from support.http_raw import RawConnection, request_bytes
from support.metrics import fetch_metrics
from support.resp import Error, RespConnection
from support.resp_checks import REDIS_PORT, MiB
from support.server import Server
from support.slow_disk import slow_syncs
from support.wait import SCALE, until

Prefix = Sequence[str]
Findings = dict[str, str]
Probe = Callable[[Prefix], Findings]

# A timeout is never early, but a busy machine notices it late. So its seconds are rounded down to a multiple of this.
TIMEOUT_STEP_SECONDS = 10
TIMEOUT_SECONDS_MAX = 120


@contextlib.contextmanager
def running(prefix: Prefix, *flags: str) -> Iterator[Server]:
    with contextlib.closing(Server(*REDIS_PORT, *flags, prefix=prefix)) as server:
        yield server.start()


def found_in(text: str, pattern: str) -> str:
    match = re.search(pattern, text)
    assert match, f"'{pattern}' is not in: {text}"
    return match[1]


def log_format(prefix: Prefix) -> Findings:
    def format_on(reading: int, writing: int) -> str:
        with (
            tempfile.TemporaryDirectory() as data,
            os.fdopen(reading) as log,
            start("serve", "--port", 0, "--data", data, stderr=writing, prefix=prefix) as server,
        ):
            os.close(writing)
            try:
                assert select.select([log], [], [], 60 * SCALE)[0], "the server has logged nothing"
                return "json" if log.readline().startswith("{") else "text"
            finally:
                server.kill()

    return {"log-format, on a pipe": format_on(*os.pipe()), "log-format, on a terminal": format_on(*pty.openpty())}


def sizes(prefix: Prefix) -> Findings:
    """With 1 GiB, the lower bounds of the rules apply, and with 3 GiB their shares."""
    if os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") < 3 * 1024 * MiB:
        raise Unavailable("this machine has less than 3 GiB of memory")
    findings = {}
    for gib in 1, 3:
        limited = ["prlimit", f"--data={gib * 1024 * MiB}", *prefix]
        table = armazem("settings", "--memory", prefix=limited)
        found = {name: int(found_in(table, rf"(\d+) .*\(--{name}\b")) for name in ("block-cache", "memory-budget")}
        with running(limited, "--threads", "1") as server, RespConnection(server.redis_address) as redis:
            found["value-max"] = int(redis("CONFIG", "GET", "proto-max-bulk-len")[1])
            rocksdb = configparser.ConfigParser(interpolation=None)
            rocksdb.read_string(re.sub(r"(?m)^ +", "", max(server.data.glob("OPTIONS-*")).read_text()))
            # One buffer is filled while another is written to a table.
            found["write-buffer"] = 2 * rocksdb.getint('CFOptions "records"', "write_buffer_size")
        findings |= {f"{name}, with {gib} GiB of memory": f"{size / MiB:g}MiB" for name, size in found.items()}
    return findings


def threads(prefix: Prefix) -> Findings:
    cores = sorted(os.sched_getaffinity(0))
    if len(cores) < 2:
        raise Unavailable("this machine has only one core")
    findings = {}
    for name, count in ("one core", 1), ("two cores", 2):
        with running(["taskset", "--cpu-list", ",".join(map(str, cores[:count])), *prefix]) as server:
            findings[f"threads, on {name}"] = found_in(server.log(), r'"threads":(\d+)')
    return findings


def connections(prefix: Prefix) -> Findings:
    with running(prefix, "--max-connections", "40") as server, contextlib.ExitStack() as stack:
        clients = (stack.enter_context(contextlib.closing(Client(server.address))) for _ in range(40))
        served = sum(client.get("absent").status == 404 for client in clients)
    return {"connections-per-address, of 40 connections": str(served)}


def script_time(prefix: Prefix) -> Findings:
    """The errors name the limits. Commands have the time of scripts, and a SORT with 400 million results
    is refused before it begins."""
    count = 20_000
    commands = {
        "in all": ["SORT", "list", "BY", "nosort", *["GET", "#"] * count, "STORE", "sorted"],
        "without a command": ["EVAL", "while true do end", 0],
    }
    findings = {}
    with running(prefix) as server, RespConnection(server.redis_address) as redis:
        assert redis("RPUSH", "list", *range(count)) == count
        for name, command in commands.items():
            milliseconds = int(found_in(str(redis(*command)), r"(\d+) ms of processor time"))
            findings[f"script-time, {name}"] = f"{milliseconds / 1000:g}s"
    return findings


def worker_port(prefix: Prefix) -> Findings:
    """It is read from the help, because tests take no fixed port."""
    return {"port, of a worker": found_in(armazem("worker", "--help", prefix=prefix), r"\[(\d+); ARMAZEM_PORT\]")}


def timeouts(prefix: Prefix) -> Findings:
    """The program does not show these, so all are waited for at the same time."""
    large = 32 * MiB  # It does not fit into the buffers of a socket.

    def stalled_body() -> None:
        with RawConnection(server.address, TIMEOUT_SECONDS_MAX) as link:
            link.send(request_bytes("PUT", "/store/stalled", body=b"value")[:-1])
            assert link.read_one().status == 408

    def unread_answer() -> None:
        def has_ended() -> bool:
            metrics = fetch_metrics(server.address, "armazem_http_rejected_total")
            return bool(metrics.total("armazem_http_rejected_total", reason="write_timeout"))

        with socket.create_connection(server.address) as link:
            link.sendall(request_bytes("GET", "/store/large?raw"))
            until(has_ended, TIMEOUT_SECONDS_MAX, "the server to give up the answer", every=0.5)

    def put() -> None:
        with RawConnection(server.address, TIMEOUT_SECONDS_MAX) as link:
            link.send(request_bytes("PUT", "/store/waiting", body=b"value"))
            assert link.read_one().status in (503, 504)

    def redis_set() -> None:
        with RespConnection(server.redis_address) as redis:
            assert isinstance(redis("SET", "waiting", "value"), Error)

    def seconds_of(wait: Callable[[], None]) -> str:
        begun = time.monotonic()
        wait()
        # The server's coarse clock may lag by a part of a second.
        return f"{int(time.monotonic() - begun + 1) // TIMEOUT_STEP_SECONDS * TIMEOUT_STEP_SECONDS}s"

    waits = {
        "body-timeout, without progress": stalled_body,
        "send-timeout, without progress": unread_answer,
        "store-timeout, of HTTP": put,
        "store-timeout, of the Redis port": redis_set,
    }
    with running(prefix, "--value-max", str(large)) as server, contextlib.closing(Client(server.address)) as client:
        assert client.put("large", bytes(large)).status == 201
        with slow_syncs(server, 2 * TIMEOUT_SECONDS_MAX * 1000), ThreadPoolExecutor(len(waits)) as pool:
            return dict(zip(waits, pool.map(seconds_of, waits.values()), strict=True))


# Each probe has the settings that it examines.
PROBES: dict[Probe, set[str]] = {
    log_format: {"log-format"},
    sizes: {"block-cache", "memory-budget", "value-max", "write-buffer"},
    threads: {"threads"},
    connections: {"connections-per-address"},
    script_time: {"script-time"},
    worker_port: {"port"},
    timeouts: {"body-timeout", "send-timeout", "store-timeout"},
}
# Nothing outside the server shows the bound of this filter. The pipeline changes only the speed.
# The retention follows the archive, and the reserve the disk, so the tests of archives and full disks examine them.
WITHOUT_PROBE = {"commit-pipeline", "key-filter", "archive-keep", "store-reserve"}
