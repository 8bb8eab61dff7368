"""Measures the CPU time of every command, route and method, on a small input and on a large one, beside Valkey.

python3 bench/wide.py --only 'redis (HGET|ZSCORE) '
"""

import argparse
import contextlib
import random
import re
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from lib import page
from lib.armazem import Armazem
from lib.hot_key import own_postgres
from lib.processes import Failed, Processes
from lib.redis_servers import find_program, port_of, start_valkey
from lib.say import say
from lib.wide_loads import command_line, http_port, libraries, redis_port
from lib.wide_loads.data import Data
from lib.wide_loads.load import Clock, Interface, Load, measure, process_nanoseconds
from lib.wide_loads.report import Row, report
from support.resp import RespConnection

LOADS = {
    "http": http_port.LOADS,
    "cli": command_line.LOADS,
    "python": libraries.LOADS,
    "typescript": libraries.LOADS,
    "redis": redis_port.LOADS,
}


@dataclass
class Side:
    """One running server, with a way to open each of its interfaces."""

    data: Data
    clock: Clock
    interfaces: dict[str, Callable[[], Interface]]


def postgres_clock(url: str) -> Clock:
    """It counts all processes of that server. Each is a child of the one that has started the checkpointer."""
    query = "SELECT min(pid) FROM pg_stat_activity"
    child = int(command_line.run_checked(["psql", "-XAt", "-c", query, url]))
    parent = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[1]
    seen: dict[str, int] = {}

    def clock() -> int:
        for pid in Path(f"/proc/{parent}/task/{parent}/children").read_text().split():
            with contextlib.suppress(OSError):  # It has ended since the listing.
                seen[pid] = process_nanoseconds(int(pid))
        return sum(seen.values())

    return clock


def fill_data(stack: contextlib.ExitStack, port: int, options: argparse.Namespace, scale: int) -> Data:
    data = Data(stack.enter_context(RespConnection(("127.0.0.1", port))), options.seed, options.members, scale)
    data.fill("keys")
    return data


def start_ours(stack: contextlib.ExitStack, processes: Processes, options: argparse.Namespace, scale: int) -> Side:
    flags = ["--redis-port", "0", "--redis-allow-flush"]
    clocks: list[Clock] = []
    if options.store == "sql":
        url = stack.enter_context(own_postgres(processes))
        flags += ["--store", url]
        clocks.append(postgres_clock(url))
    server = Armazem(processes, options.program, processes.scratch / "data", flags)
    clocks.append(lambda: process_nanoseconds(server.process.pid))
    port = port_of(server).port
    data = fill_data(stack, port, options, scale)
    interfaces: dict[str, Callable[[], Interface]] = {
        "http": lambda: http_port.HttpPort(data, server.port),
        "cli": lambda: command_line.CommandLine(data, options.program, server.base, processes.scratch),
        "python": lambda: libraries.PythonLibrary(data, server.base),
        "typescript": lambda: libraries.TypeScriptLibrary(data, server.base),
        "redis": lambda: redis_port.RedisPort(data, port, options.pipeline),
    }
    return Side(data, lambda: sum(clock() for clock in clocks), interfaces)


def start_theirs(stack: contextlib.ExitStack, processes: Processes, options: argparse.Namespace, scale: int) -> Side:
    server = start_valkey(processes, processes.scratch / "valkey")
    client = Path(find_program("valkey-server")).with_name("valkey-cli")
    data = fill_data(stack, server.port, options, scale)
    interfaces: dict[str, Callable[[], Interface]] = {
        "http": lambda: redis_port.RedisPort(data, server.port, pipeline=1),
        "cli": lambda: command_line.ValkeyCommandLine(data, client, server.port),
        "redis": lambda: redis_port.RedisPort(data, server.port, options.pipeline),
    }
    return Side(data, lambda: process_nanoseconds(server.groups[0]), interfaces)


def check_coverage(name: str, interface: Interface) -> None:
    covered = {one for load in LOADS[name] for one in interface.covered_by(load)}
    if missing := interface.offered() - covered:
        raise Failed(f"{name}: bench/lib/wide_loads has no load for {', '.join(sorted(missing))}")


def measure_scale(chosen: dict[str, list[Row]], options: argparse.Namespace, scale: int) -> None:
    """The two servers take turns with each row, so that both meet the same state of the machine."""
    with contextlib.ExitStack() as stack:
        processes = stack.enter_context(Processes(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
        ours = start_ours(stack, processes, options, scale)
        theirs = None if options.alone else start_theirs(stack, processes, options, scale)
        for name, rows in chosen.items():
            say(f"{name}: {len(rows)} loads on {ours.data.size:,} keys and members")
            interface = stack.enter_context(contextlib.closing(ours.interfaces[name]()))
            check_coverage(name, interface)
            peer = theirs.interfaces[name]() if theirs and name in theirs.interfaces else None
            for row in rows:
                row.ours.append(measure(row.load, ours.data, interface, ours.clock, options.seconds))
                if theirs and peer and row.load.peer:
                    load = replace(row.load, text=row.load.peer)
                    row.theirs.append(measure(load, theirs.data, peer, theirs.clock, options.seconds))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--program", type=Path, default=page.PROGRAM)
    add("--store", choices=["embedded", "sql"], default="embedded", help="sql starts a PostgreSQL, and counts its time")
    add("--only", type=re.compile, default="", help="a regular expression for the interface, a blank and the load")
    add("--seed", type=int, default=random.randrange(10_000))
    add("--members", type=int, default=100, help="about this many keys and members are the small input")
    add("--scale", type=int, default=1000, help="the large input is this many times as large; 1 leaves it out")
    add("--pipeline", type=int, default=16, help="calls that the Redis port gets at once")
    add("--seconds", type=float, default=0.06, help="for each row, size and server")
    add("--worst", type=int, help="print only this many rows of each interface")
    add("--alone", action="store_true", help="without Valkey")
    return parser.parse_args()


def main() -> int:
    options = parse_options()

    def rows_of(name: str, loads: list[Load]) -> list[Row]:
        return [Row(load) for load in loads if options.only.search(f"{name} {load.text}")]

    chosen = {name: rows for name, loads in LOADS.items() if (rows := rows_of(name, loads))}
    try:
        if not chosen:
            raise Failed("--only matches no load")
        for scale in sorted({1, options.scale}):
            measure_scale(chosen, options, scale)
    except Failed as failure:
        say(f"wide.py: {failure}")
        return 1
    print(f"Seed {options.seed}, {options.store} store, pipelines of {options.pipeline}.\n")
    are_met = [report(name, rows, options.worst) for name, rows in chosen.items()]
    return 0 if all(are_met) else 3


if __name__ == "__main__":
    sys.exit(main())
