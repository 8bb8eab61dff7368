#!/usr/bin/env python3
"""Measures a cluster of three machines with and without delay between them.

    bench/several_machines.py [--delay MILLISECONDS] [--seconds N] [--rounds N] [--out FILE]

The machines are namespaces, so it needs root. Each load runs with and without delay in turn, on the same cluster.
Takes about three minutes. Writes the section 'Several machines' of bench/RESULTS.md.
"""

import argparse
import json
import statistics
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "tests"), str(ROOT / "tests/cluster"), str(ROOT / "scripts")]

from lib import page  # noqa: E402 (the path comes first)
from machines.network import Host, why_not_here  # noqa: E402
from machines.operator_at_work import Operator, operator_at_work  # noqa: E402
from support.server import binary, child_environment  # noqa: E402

KEYS = 1000
# The name, the connections to each machine, and the options of `armazem bench`.
LOADS = [
    (name, connections, options.split())
    for name, options in (
        ("PUT", "--mix put=100"),
        ("strong GET", "--mix get=100 --read strong"),
        ("cached GET", "--mix get=100"),
    )
    for connections in (1, 32)
]
# A refused connection takes one round trip.
ROUND_TRIP = """python3 -c '
import socket, statistics, time, timeit
def knock():
    with socket.socket() as probe:
        probe.connect_ex(("{address}", 9))
print(statistics.median(timeit.repeat(knock, number=1, repeat=100)) * 1000)'"""


@dataclass
class Result:
    per_second: float
    median_ms: float
    p99_ms: float
    errors: int


def bench(operator: Operator, options: list[str], host: Host) -> Result:
    access = ["--ca-file", str(operator.bundles / "ca.pem"), "--api-key-file", str(operator.bundles / "api-key")]
    command = [str(binary()), "bench", "--url", f"https://{host.address}:8000", *access, "--keys", str(KEYS)]
    command += ["--json", "--quiet", "--timeout", "30s", "--max-error-rate", "1", *options]
    done = subprocess.run(command, env=child_environment(), stdout=subprocess.PIPE, timeout=300, check=True)
    report = json.loads(done.stdout)
    total, only_queued = report["all"], report["answers"].get("202", 0)
    latency = total["latency_ms"]
    return Result(total["requests_per_second"], latency["p50"], latency["p99"], total["errors"] + only_queued)


def measure(operator: Operator, options: list[str]) -> Result:
    """All machines at once: the sum of their rates, the middle one's median, and the worst 99th percentile."""
    with ThreadPoolExecutor(len(operator.hosts)) as pool:
        each = list(pool.map(partial(bench, operator, options), operator.hosts))
    return Result(
        sum(one.per_second for one in each),
        statistics.median(one.median_ms for one in each),
        max(one.p99_ms for one in each),
        sum(one.errors for one in each),
    )


def cells(rounds: list[Result]) -> str:
    rate = statistics.median(one.per_second for one in rounds)
    median = statistics.median(one.median_ms for one in rounds)
    return f"{rate:,.0f} | {median:.1f} / {statistics.median(one.p99_ms for one in rounds):.0f}"


def compare(operator: Operator, options: argparse.Namespace) -> str:
    delays, hosts = (0, options.delay), operator.hosts
    round_trips = []
    for delay in delays:
        means = operator.network.delay(hosts, delay)
        round_trips.append(float(hosts[0].succeeds(ROUND_TRIP.format(address=hosts[1].address))))
    bench(operator, ["--prefill", "--mix", "get=100", "--count", str(5 * KEYS), "--connections", "32"], hosts[0])
    rows, errors = [], 0
    for name, connections, load in LOADS:
        results: dict[float, list[Result]] = {delay: [] for delay in delays}
        timing = ["--connections", str(connections), "--duration", f"{options.seconds}s", "--warm-up", "300ms"]
        for number in range(options.rounds):
            for delay in delays if number % 2 else reversed(delays):
                operator.network.delay(hosts, delay)
                results[delay].append(measure(operator, [*load, *timing]))
                errors += results[delay][-1].errors
        rows.append(f"| {name} | {connections * len(hosts)} | {' | '.join(map(cells, results.values()))} |")
        print(rows[-1], flush=True)
    return "\n".join(
        [
            "Three [machines](../docs/cluster/machines.md) in namespaces, with TLS and an API key, and clients at each."
            " All share",
            f"the same cores, which limit the rates. Packets between the machines pass {means}, which adds nothing or",
            f"{options.delay:g} ms each way: a round trip takes {round_trips[0]:.1f} or {round_trips[1]:.1f} ms. "
            f"Values of 100 bytes. Medians of {options.rounds} rounds of {options.seconds} s.",
            f"Requests that failed or were only queued: {errors}.",
            "",
            f"| load | clients | per second | ms, p50 / p99 | with {options.delay:g} ms: per second | ms, p50 / p99 |",
            "| --- | --- | --- | --- | --- | --- |",
            *rows,
        ]
    )


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("at least 1")
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--delay", type=positive, default=2, metavar="MILLISECONDS", help="each way (default 2)")
    parser.add_argument("--seconds", type=positive, default=3)
    parser.add_argument("--rounds", type=positive, default=3)
    parser.add_argument("--out", type=Path, default=page.PAGE)
    options = parser.parse_args()
    if reason := why_not_here():
        parser.error(reason)
    with operator_at_work() as operator:
        operator.prepare()
        operator.network.delay(operator.hosts, 0)
        operator.start_together()
        with operator.network.entered():
            body = compare(operator, options)
    text = page.section("Several machines", page.command_line("bench/several_machines.py", sys.argv[1:]), body)
    page.write(text, options.out)
    print(text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
