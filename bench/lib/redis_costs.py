"""What fast writes cost other things: readers, lists, restarts, memory, other clients and the sweep."""

import os
import signal
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

from lib import probe, redis_loads, redis_servers, rounds
from lib.armazem import Armazem, clean_environment, directory_bytes
from lib.processes import Failed, Processes
from lib.redis_loads import GET, LOADS, Load, Sample, encode
from lib.redis_servers import RedisServer
from lib.rounds import Contestant

MIB = 2**20
ENDLESS = 2_000_000_000
READER = Load("GET from one client", GET, connections=1)
READS_PER_ROUND = 10_000
NEW_KEYS = replace(LOADS["set-16"], keys=ENDLESS)
LIST_PAUSE_SECONDS = 1.0  # The write buffer fills meanwhile, and the next list has to sort all of it.
HEAVY_CONNECTIONS = 1_000
HEAVY_ELEMENTS = 40_000
LIGHT_ADDRESS = "127.0.0.2"  # Without API keys, each address is a client.
SWEEP_PERIODS = 5


@contextmanager
def beside(processes: Processes, server: RedisServer, load: Load) -> Iterator[None]:
    """Runs the load while the block runs."""
    command = redis_loads.benchmark_command(server, load, ENDLESS)
    process = processes.start("redis-benchmark", ["timeout", redis_loads.BACKGROUND_SECONDS_MAX, *command])
    try:
        yield
        if process.ended():
            raise process.failure("the load ended early")
    finally:
        processes.stop(process)


def milliseconds(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return 1000 * (time.monotonic() - begun)


def with_range(values: list[float], digits: int = 0) -> str:
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f} to {max(values):,.{digits}f})"


def reader_beside_writers(processes: Processes, servers: list[RedisServer], count: int) -> str:
    def measure(server: RedisServer) -> Callable[[int], Sample]:
        def one_round(_: int) -> Sample:
            with beside(processes, server, LOADS["set"]):
                return redis_loads.run_benchmark(processes, server, READER, READS_PER_ROUND)

        return one_round

    results = rounds.run([Contestant(one.name, one.name, one.groups, measure(one)) for one in servers], count)
    tails = {name: [sample["p99_us"] / 1000 for sample in one["samples"]] for name, one in results.items()}
    figures = ", ".join(f"{name} {with_range(values, 2)}" for name, values in tails.items())
    return f"The p99 of one client's GET beside {redis_loads.CONNECTIONS} writers, in ms: {figures}."


def memory_bound(program: Path) -> int:
    command = [str(program), "settings", "--memory"]
    said = subprocess.run(command, capture_output=True, text=True, check=True, timeout=30, env=clean_environment())
    return int(said.stdout.splitlines()[-1].split()[0])


def first_pages(server: Armazem, seconds: float) -> list[float]:
    times = []
    for _ in range(max(1, round(seconds / LIST_PAUSE_SECONDS))):
        time.sleep(LIST_PAUSE_SECONDS)
        times.append(milliseconds(lambda: probe.expect(server.port, "GET", "/store?limit=100")))
    return times


def under_full_load(processes: Processes, program: Path, count: int, seconds: float) -> list[str]:
    """Each round writes new keys in pipelines, lists beside that, kills the server and starts it again."""
    directory = processes.scratch / "killed"
    lists, restarts, peaks = [], [], []
    server = Armazem(processes, program, directory, ("--redis-port", "0"))
    for _ in range(count):
        with beside(processes, redis_servers.port_of(server), NEW_KEYS):
            lists += first_pages(server, seconds)
            peaks.append(server.memory()["peak_bytes"])
            os.kill(server.process.pid, signal.SIGSTOP)  # The load must not see the end, which it takes for a failure.
        os.kill(server.process.pid, signal.SIGKILL)
        processes.stop(server.process)
        begun = time.monotonic()
        server = Armazem(processes, program, directory, ("--redis-port", "0"))
        restarts.append(time.monotonic() - begun)
    processes.stop(server.process)
    return [
        f"The first page of a list beside SETs of new keys in pipelines, in ms: {with_range(lists)}.",
        f"The start after `kill -9` under that load, in s: {with_range(restarts, 2)}.",
        f"Peak memory under that load: {max(peaks) / MIB:,.0f} MiB. "
        f"`armazem settings --memory` allows {memory_bound(program) / MIB:,.0f} MiB.",
    ]


def ask(connection: socket.socket, command: redis_loads.Command) -> None:
    connection.sendall(encode(command))
    if (answer := connection.recv(256)) != b"+OK\r\n":
        raise Failed(f"the light client's {command[0]} got {answer!r}")


def light_client_beside_heavy(server: RedisServer, seconds: float) -> str:
    """One client searches a long list on many connections, faster than the server can. Another one sends SET."""
    redis_loads.send_all(server, [("RPUSH", "heavy", *["a"] * HEAVY_ELEMENTS)])
    address = ("127.0.0.1", server.port)
    times: list[float] = []
    with ExitStack() as stack:
        light = stack.enter_context(socket.create_connection(address, 30, (LIGHT_ADDRESS, 0)))
        heavy = [stack.enter_context(socket.create_connection(address, 30)) for _ in range(HEAVY_CONNECTIONS)]
        for connection in heavy:
            connection.sendall(encode(("LREM", "heavy", "0", "b")) * 30)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            times.append(milliseconds(lambda: ask(light, ("SET", "light", "1"))))
    times.sort()
    return (
        f"One client sends LREM to a list of {HEAVY_ELEMENTS:,} elements on {HEAVY_CONNECTIONS:,} connections. Another "
        f"client's SET has a p99 of {times[len(times) * 99 // 100]:.1f} ms, and took {times[-1]:.0f} ms at most."
    )


def sweep_under_load(processes: Processes, program: Path, minutes: float) -> str:
    """Writes new keys that live for a second, as fast as the server takes them, and watches the sweep."""
    directory = processes.scratch / "swept"
    server = Armazem(processes, program, directory, ("--redis-port", "0"))
    lines = ["| until | SETs per second | longest lag | MiB on disk |", "| --- | --- | --- | --- |"]
    period = 60 * minutes / SWEEP_PERIODS
    written = 0.0
    with beside(processes, redis_servers.port_of(server), LOADS["set-ex-new-16"]):
        for number in range(1, SWEEP_PERIODS + 1):
            lags, sizes = [], []
            end = time.monotonic() + period
            while time.monotonic() < end:
                time.sleep(min(1, period))
                lags.append(server.metric("armazem_sweep_lag_seconds") or 0)
                sizes.append(disk_use(directory) / MIB)
            before, written = written, server.metric("armazem_resp_commands_total")
            cells = [f"{number * period:.0f} s", f"{(written - before) / period:,.0f}", f"{max(lags):.2f} s"]
            lines.append(f"| {' | '.join(cells)} | {min(sizes):,.0f} to {max(sizes):,.0f} |")
    return "`SET … EX 1` of new keys in pipelines of 16, at full speed.\n\n" + "\n".join(lines)


def disk_use(directory: Path) -> int:
    while True:
        try:
            return directory_bytes(directory)
        except FileNotFoundError:  # A compaction has removed a file meanwhile.
            continue
