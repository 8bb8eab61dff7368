"""Compares the GET and PUT rates of several builds of one server, and GET with NGINX's `return 200`, in turns.

    cmake --preset package && cmake --build --preset package
    python3 bench/builds.py release=build/release/bin/armazem package=build/package/bin/armazem

It needs wrk and NGINX: `bench/run.sh --install-only`. Every server has one thread, so that wrk has a core for itself.
"""

import argparse
import sys
import tempfile
from pathlib import Path
from typing import Any

from lib import page, payload, peers, rounds
from lib.armazem import Armazem
from lib.processes import Failed, Processes
from lib.rounds import Contestant
from lib.wrk import Wrk

ROOT = Path(__file__).resolve().parents[1]
CONNECTIONS = 64
KEYS_PER_SECOND_MAX = 200_000
NGINX = "NGINX"

Results = dict[str, dict[str, Any]]


def named_program(text: str) -> tuple[str, Path]:
    name, _, path = text.partition("=")
    if not name or name == NGINX or not Path(path).is_file():
        raise argparse.ArgumentTypeError(f"'{text}' is not a name, '=' and the path of a program")
    return name, Path(path).resolve()


def getting(name: str, server: Armazem | peers.Nginx, wrk: Wrk, seconds: int) -> Contestant:
    return Contestant(
        name,
        f"GET {name}",
        server.groups,
        measure=lambda _: wrk.run("get_fixed.lua", server.url, seconds=seconds),
        warm_up=lambda: wrk.diagnose("get_fixed.lua", server.url),
    )


def putting(name: str, server: Armazem, wrk: Wrk, seconds: int) -> Contestant:
    span = KEYS_PER_SECOND_MAX * seconds  # so that each round writes new keys
    return Contestant(
        name,
        f"PUT {name}",
        server.groups,
        measure=lambda number: wrk.run("put.lua", server.base, [(number + 1) * span, span, payload.VALUE], seconds),
        warm_up=lambda: wrk.diagnose("put.lua", server.base, [0, span, payload.VALUE]),
    )


def measure(programs: dict[str, Path], scratch: Path, count: int, seconds: int) -> tuple[Results, Results]:
    with Processes(scratch) as processes:
        wrk = Wrk(processes, 1, CONNECTIONS)
        servers = {
            name: Armazem(processes, program, scratch / f"data-{number}", ("--threads", "1"))
            for number, (name, program) in enumerate(programs.items())
        }
        for server in servers.values():
            server.seed()
        readers: dict[str, Armazem | peers.Nginx] = {NGINX: peers.Nginx(processes, scratch / "nginx", 1), **servers}
        gets = rounds.run([getting(name, server, wrk, seconds) for name, server in readers.items()], count)
        puts = rounds.run([putting(name, server, wrk, seconds) for name, server in servers.items()], count)
    return gets, puts


def table(operation: str, results: Results) -> str:
    """Rates are relative to the first row."""
    first = next(iter(results))
    rows = [
        f"| {operation} | requests/s | relative to {first} (range) | server's CPU per request |",
        "| --- " * 4 + "|",
    ]
    for name, one in results.items():
        if one["invalid"]:
            raise Failed(f"{one['label']}: {one['invalid']}")
        ratio = "{median:.2f} ({min:.2f} to {max:.2f})".format(**rounds.ratio(results, name, first))
        rate, cpu = one["per_second"]["median"], one["server_cpu_us"]["median"]
        rows.append(f"| {name} | {rate:,.0f} | {'1' if name == first else ratio} | {cpu:.1f} µs |")
    return "\n".join(rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", type=named_program, metavar="NAME=PROGRAM")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement")
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    if min(options.rounds, options.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    place = ROOT / "build/bench"  # a real disk; the temporary directory may be in memory
    place.mkdir(parents=True, exist_ok=True)
    try:
        with tempfile.TemporaryDirectory(prefix="builds-", dir=place) as scratch:
            gets, puts = measure(dict(options.programs), Path(scratch), options.rounds, options.seconds)
        tables = f"{table('GET', gets)}\n\n{table('durable PUT', puts)}"
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    method = (
        "NGINX answers with `return 200` and the same body. One thread per server, wrk with\n"
        f"{CONNECTIONS} connections, values of 100 bytes; medians of {options.rounds} rounds of {options.seconds} s."
    )
    command = page.command_line("bench/builds.py", sys.argv[1:])
    _, first_program = options.programs[0]
    text = page.section("Builds of one server", command, f"{method}\n\n{tables}", first_program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
