#!/usr/bin/env python3
"""Measures transactions, as ratios within one run, and the disk space of values that expire. Needs wrk and etcd.

    bench/transactions.py [--before PROGRAM]     one server; with PROGRAM also the CPU time of plain GET and PUT
    bench/transactions.py --cluster URL          a running cluster, through its NGINX
    bench/transactions.py --disk-minutes 10      ever new keys with 10 KB and a time to live of 5 s

Prints tables in Markdown, and with --document writes them to bench/RESULTS.md. A sum that differs from the answers
ends the run.
"""

import argparse
import base64
import contextlib
import os
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "bench"), str(ROOT / "tests")]

from lib import page, payload  # noqa: E402 (the path comes first)
from lib.armazem import Armazem  # noqa: E402
from lib.peers import Etcd  # noqa: E402
from lib.processes import Failed, Processes  # noqa: E402
from lib.say import say  # noqa: E402
from lib.wrk import Wrk  # noqa: E402
from support import transactions  # noqa: E402
from support.client import Client  # noqa: E402
from support.thread_times import busy_seconds  # noqa: E402

CLIENTS, CROWD, ACCOUNTS, PUT_KEYS = 50, 1000, 100, 100_000
Load = Callable[[], float]  # runs once, and returns its figure
Row = tuple[str, str, str]  # what, measured, target


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", default=os.environ.get("ARMAZEM_BIN", ROOT / "build/release/bin/armazem"))
    parser.add_argument("--before", metavar="PROGRAM", help="an earlier armazem, to compare CPU time with")
    parser.add_argument("--cluster", metavar="URL", help="such as http://127.0.0.1:8000; its keys 'key-…' are replaced")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5, help="of each load in each round")
    parser.add_argument("--disk-minutes", type=float, help="measure disk space for so long, instead of speed")
    parser.add_argument("--disk-rate", type=int, default=1000, help="new keys per second")
    parser.add_argument("--directory", type=Path, help="for the data; default: the temporary directory")
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    return parser.parse_args()


def valid(result: dict[str, Any]) -> dict[str, Any]:
    if result["invalid"]:
        raise Failed(f"wrk saw {result['invalid']}")
    return result


class Speed:
    def __init__(self, processes: Processes, options: argparse.Namespace) -> None:
        self.processes, self.options = processes, options
        self.wrk = Wrk(processes, 1, CLIENTS)
        self.prefix = f"bench-{time.time_ns()}/"

    def run(self, script: str, url: str, *arguments: object, clients: int = CLIENTS) -> dict[str, Any]:
        return self.wrk.run(script, url, arguments, self.options.seconds, clients)

    def rate(self, script: str, url: str, *arguments: object) -> float:
        return valid(self.run(script, url, *arguments))["per_second"]

    def take_turns(self, loads: dict[str, Load]) -> dict[str, list[float]]:
        figures: dict[str, list[float]] = {name: [] for name in loads}
        for number in range(self.options.rounds):
            for name in list(loads)[:: -1 if number % 2 else 1]:
                figures[name].append(loads[name]())
                say(f"round {number + 1}, {name}: {figures[name][-1]:,.1f}")
        return figures

    def stored(self, url: str, *keys: str) -> int:
        parts = urlsplit(url)
        with contextlib.closing(Client((parts.hostname, parts.port or 80))) as client:
            return sum(value or 0 for value in transactions.values(client, *keys))

    def crowd(self, url: str) -> Row:
        key = self.prefix + "crowd"
        result = self.run("transactions.lua", url, "add", key, clients=CROWD)
        answered, errors = result["classes"].get("2xx", 0), result["errors"]
        failed = result["requests"] - answered + sum(errors.values()) - errors["status"]
        if not answered <= self.stored(url, key) <= answered + failed + CROWD:  # the last requests were cut off
            raise Failed(f"the counter is {self.stored(url, key)} after {answered} answered adds")
        return f"adds on one key, {CROWD:,} clients", f"{failed} of {result['requests']:,} failed", "none fails"

    def transactions(self, url: str, etcd: Etcd | None) -> list[Row]:
        """`etcd` is None on a cluster."""
        accounts = [f"{self.prefix}{number + 1}" for number in range(ACCOUNTS)]
        loads: dict[str, Load] = {
            "PUTs/s": partial(self.rate, "put.lua", url, 0, PUT_KEYS, payload.VALUE, "classes"),
            "adds/s": partial(self.rate, "transactions.lua", url, "add", self.prefix + "counter"),
            "transfers/s": partial(self.rate, "transactions.lua", url, "transfer", self.prefix, ACCOUNTS),
        }
        if etcd:
            encoded = [base64.b64encode(account.encode()).decode() for account in accounts]
            loads["etcd's transactions/s"] = partial(self.rate, "etcd_transfer.lua", etcd.url, *encoded)
        figures = self.take_turns(loads)
        if self.stored(url, *accounts) != 0:
            raise Failed("the transfers have changed the total")
        puts, adds, transfers, *of_etcd = figures.values()
        among = f"transfers among {ACCOUNTS} accounts, relative to"
        return [
            *((f"{name}, {CLIENTS} clients", f"{statistics.median(own):,.0f}", "") for name, own in figures.items()),
            ("adds on one key, relative to PUTs of different keys", ratio(adds, puts), "0.8" if etcd else "0.5"),
            self.crowd(url),
            (f"{among} PUTs", ratio(transfers, puts), "0.5" if etcd else ""),
            *((f"{among} etcd's transactions", ratio(transfers, own), "3") for own in of_etcd),
        ]

    def microseconds(self, server: Armazem, script: str, *arguments: object) -> float:
        """Of the server's CPU, for one request."""
        before = busy_seconds(server.process.pid)
        requests = valid(self.run(script, server.url, *arguments))["requests"]
        return (busy_seconds(server.process.pid) - before) * 1e6 / requests

    def plain_requests(self) -> list[Row]:
        servers = {
            name: Armazem(self.processes, program, self.processes.scratch / name)
            for name, program in (("before", self.options.before), ("now", self.options.program))
        }
        for server in servers.values():
            server.seed()
        rows = []
        for method, load in ("GET", ("get_fixed.lua",)), ("PUT", ("put.lua", 0, PUT_KEYS, payload.VALUE)):
            loads: dict[str, Load] = {
                f"µs per {method}, {name}": partial(self.microseconds, server, *load)
                for name, server in servers.items()
            }
            before, now = self.take_turns(loads).values()
            rows.append((f"plain {method}s per second of CPU, relative to --before", ratio(before, now), "0.97"))
        return rows


def ratio(above: list[float], below: list[float]) -> str:
    """The median of the rounds, and their range."""
    ratios = [one / other for one, other in zip(above, below, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def measure_speed(processes: Processes, options: argparse.Namespace) -> list[Row]:
    speed = Speed(processes, options)
    if options.cluster:
        return speed.transactions(options.cluster, None)
    server = Armazem(processes, options.program, processes.scratch / "data")
    rows = speed.transactions(server.base, Etcd(processes, processes.scratch / "etcd"))
    processes.stop_all()
    return rows + (speed.plain_requests() if options.before else [])


def mebibytes_in(directory: Path) -> float:
    total = 0
    for path in directory.iterdir():
        with contextlib.suppress(FileNotFoundError):  # a compaction has removed it
            total += path.stat().st_blocks * 512
    return total / 2**20


def measure_disk(processes: Processes, options: argparse.Namespace) -> list[Row]:
    """For each tenth of the time: what was written so far, and the least and the most space in use."""
    directory, batch, value_bytes = processes.scratch / "data", 50, 10_000
    server = Armazem(processes, options.program, directory)
    rows, written, begun = [], 0, time.monotonic()
    with contextlib.closing(Client(("127.0.0.1", server.port))) as client:
        for tenth in range(1, 11):
            sizes = [mebibytes_in(directory)]
            while time.monotonic() - begun < tenth * 6 * options.disk_minutes:
                values = (base64.b64encode(os.urandom(value_bytes)).decode() for _ in range(batch))
                operations = [
                    {"op": "put", "key": f"key-{written + number}", "value_base64": value, "ttl": 5}
                    for number, value in enumerate(values)
                ]
                if {result["status"] for result in transactions.results_of(transactions.send(client, operations))} != {
                    201
                }:
                    raise Failed("a write failed")
                written += batch
                sizes.append(mebibytes_in(directory))
                time.sleep(max(0.0, begun + written / options.disk_rate - time.monotonic()))
            what = f"until {time.monotonic() - begun:.0f} s, {written * value_bytes / 2**20:,.0f} MiB written"
            rows.append((what, f"{min(sizes):,.0f} to {max(sizes):,.0f} MiB on disk", "levels off"))
            say(": ".join(rows[-1][:2]))
    return rows


def section(options: argparse.Namespace, rows: list[Row]) -> str:
    """Without the targets."""
    title, method = "Transactions", f"One server, HTTP. Medians of {options.rounds} rounds of {options.seconds} s."
    arguments = ["URL" if argument == options.cluster else argument for argument in sys.argv[1:]]
    if options.cluster:
        title, method = "Transactions on a cluster", method.replace("One server, HTTP", "Through NGINX")
    elif options.disk_minutes:
        title = "Disk space of values that expire"
        method = f"{options.disk_rate:,} new keys a second, with 10 KB and a time to live of 5 s."
    lines = [("", "measured"), ("---", "---"), *(row[:2] for row in rows)]
    table = "\n".join(f"| {' | '.join(line)} |" for line in lines)
    command = page.command_line("bench/transactions.py", arguments)
    return page.section(title, command, f"{method}\n\n{table}", options.program)


def main() -> None:
    options = parse_arguments()
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))  # for the crowd
    try:
        with tempfile.TemporaryDirectory(dir=options.directory) as scratch, Processes(Path(scratch)) as processes:
            rows = (measure_disk if options.disk_minutes else measure_speed)(processes, options)
    except (Failed, FileNotFoundError) as failure:
        sys.exit(str(failure))
    for row in ("", "measured", "target"), ("---",) * 3, *rows:
        print("|", " | ".join(row), "|")
    if options.document:
        page.write(section(options, rows))


if __name__ == "__main__":
    main()
