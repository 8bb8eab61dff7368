"""Compares the Redis port with Valkey and Kvrocks, in turns. All three sync before they answer a write.

    python3 bench/redis.py --document                    strings, hashes and a script
    python3 bench/redis.py --only set-16 get --peers valkey
    python3 bench/redis.py --before OTHER/armazem        another build of Armazém as a further peer
    python3 bench/redis.py --slow-disk --only set-8      each sync takes 1.5 ms more
    python3 bench/redis.py --slow-disk --arrivals        what the wait for returning clients costs those that do not
    python3 bench/redis.py --one-client --peers valkey   also beside a Valkey with default settings, which does not sync
    python3 bench/redis.py --relaxed --peers             with --sync 1s, beside that default Valkey
    python3 bench/redis.py --memory 10000000             memory, GET and a minute of SET with that many keys
    python3 bench/redis.py --costs                       readers, lists, other clients and a restart beside writes
    python3 bench/redis.py --sweep 10                    the sweep and the disk during 10 minutes of expiring keys
    python3 bench/redis.py --ycsb PATH/go-ycsb           YCSB's workloads A, B, C and F
    python3 bench/redis.py --cluster-port PORT           a cluster on this machine, without peers; writes to it

It needs redis-benchmark (Debian's redis-tools). Peers that are not in PATH are installed with micromamba.
"""

import argparse
import hashlib
import statistics
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from lib import page, redis_costs, redis_loads, redis_servers, rounds, waiting_clients
from lib.processes import Failed, Processes
from lib.redis_loads import CONNECTIONS, GET, KEYS, LOADS, SET_VARIED, Load, Sample
from lib.redis_servers import PEERS, RedisServer
from lib.redis_table import Results, markdown, table
from lib.rounds import Contestant
from lib.slow_disk import SLOW_DISK_METHOD, slow_syncs

ROOT = Path(__file__).resolve().parents[1]
WARM_UP_REQUESTS_PER_CONNECTION = 200
WARM_UP_SHARE = 0.15
SMALL_CACHE = "128MiB"
YCSB_RECORDS = 20_000
YCSB_WORKLOADS: dict[str, dict[str, float]] = {
    "A: 50% updates": {"readproportion": 0.5, "updateproportion": 0.5},
    "B: 5% updates": {"readproportion": 0.95, "updateproportion": 0.05},
    "C: only reads": {"readproportion": 1, "updateproportion": 0},
    "F: 50% read, modify, write": {"readproportion": 0.5, "updateproportion": 0, "readmodifywriteproportion": 0.5},
}


def contestant(server: RedisServer, label: str, run: Callable[[int], Sample], first: int, seconds: float) -> Contestant:
    """The tools take a number of requests. Two warm-ups, from `first` requests on, show how many last `seconds`."""
    requests = first
    for share in (WARM_UP_SHARE, 1):
        requests = max(first, int(run(requests)["per_second"] * seconds * share))
    return Contestant(server.name, f"{label}, {server.name}", server.groups, measure=lambda _: run(requests))


def compare(processes: Processes, servers: list[RedisServer], load: Load, count: int, seconds: float) -> Results:
    first = WARM_UP_REQUESTS_PER_CONNECTION * max(load.connections, 5)
    runs = [(server, partial(redis_loads.run_benchmark, processes, server, load)) for server in servers]
    return rounds.run([contestant(one, load.label, run, first, seconds) for one, run in runs], count)


def measure_commands(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    for server in servers:
        redis_loads.fill(server)
    loads = [LOADS[name] for name in options.only]
    rows = {load.label: compare(processes, servers, load, options.rounds, options.seconds) for load in loads}
    return (
        f"redis-benchmark with {CONNECTIONS} connections, {KEYS:,} keys and values of 100 bytes. A round has at least "
        f"{WARM_UP_REQUESTS_PER_CONNECTION} requests for each connection, so slow loads take longer.\n\n{table(rows)}"
    )


def measure_one_client(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    load = LOADS["set-alone"]
    rows = {load.label: compare(processes, servers, load, options.rounds, options.seconds)}
    return f"redis-benchmark with values of 100 bytes. The default Valkey does not wait for the disk.\n\n{table(rows)}"


def fill_with_varied_values(count: int, server: RedisServer) -> None:
    """Compression would make equal values vanish."""
    value_of = lambda number: hashlib.sha512(b"%d" % number).hexdigest()[:100]  # noqa: E731
    redis_loads.send_all(server, redis_loads.strings(count, value_of))


def read_into_page_cache(directory: Path) -> None:
    """Some systems drop pages that are not in use, although they have memory to spare."""
    for file in directory.rglob("*.sst"):
        with suppress(FileNotFoundError):  # A compaction has replaced it.
            file.read_bytes()


def compare_large_gets(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> Results:
    def run(server: RedisServer, requests: int) -> Sample:
        read_into_page_cache(processes.scratch)
        return redis_loads.run_benchmark(processes, server, Load("GET", GET, keys=options.memory), requests)

    first = WARM_UP_REQUESTS_PER_CONNECTION * CONNECTIONS
    entrants = [contestant(one, "GET", partial(run, one), first, options.seconds) for one in servers]
    return rounds.run(entrants, options.rounds)


def measure_memory(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    with ProcessPoolExecutor() as pool:
        addresses = [replace(server, process=None) for server in servers]
        list(pool.map(partial(fill_with_varied_values, options.memory), addresses))
    rows = {"GET": compare_large_gets(processes, servers, options)}
    resident = ", ".join(f"{server.name} {server.resident_bytes() / 2**20:,.0f} MiB" for server in servers)
    for label, pipeline in (("SET", 1), ("SET in pipelines of 16", 16)) if options.write_rounds else ():
        load = Load(label, SET_VARIED, pipeline, keys=options.memory)
        rows[label] = compare(processes, servers, load, options.write_rounds, options.write_seconds)
    return (
        f"{options.memory:,} keys with values of 100 bytes. Armazém has `--block-cache {SMALL_CACHE}`; its files stay "
        f"in the system's page cache,\nwhich is not counted. Resident memory after the reads: {resident}.\n"
        f"SET has {options.write_rounds} rounds of about {options.write_seconds:g} s, so it includes compaction.\n\n"
        + table(rows)
    )


def measure_costs(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    for server in servers:
        redis_loads.fill(server)
    lines = [
        redis_costs.reader_beside_writers(processes, servers, options.rounds),
        *redis_costs.under_full_load(processes, options.program, options.rounds, options.seconds),
        redis_costs.light_client_beside_heavy(servers[0], options.seconds),
    ]
    return "\n" + "\n".join(f"- {line}" for line in lines)


def measure_arrivals(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    off = redis_servers.start_armazem(processes, options.program, processes.scratch / "off", "--commit-pipeline", "off")
    rows = []
    for rate in (300, 1000, 3000):
        pairs = [
            [waiting_clients.random_arrivals(one.port, rate, options.seconds, seed) for one in (servers[0], off)]
            for seed in range(options.rounds)
        ]
        ratio = "{median:.2f} ({min:.2f} to {max:.2f})".format(**rounds.spread([ours / other for ours, other in pairs]))
        rows.append([f"{rate:,}", f"{1000 * statistics.median(ours for ours, _ in pairs):.2f} ms", ratio])
    return "\n" + markdown(["SETs per second", "mean latency", "relative to `--commit-pipeline off` (range)"], rows)


def measure_sweep(processes: Processes, _: list[RedisServer], options: argparse.Namespace) -> str:
    return redis_costs.sweep_under_load(processes, options.program, options.sweep)


def measure_ycsb(processes: Processes, servers: list[RedisServer], options: argparse.Namespace) -> str:
    def run(server: RedisServer, phase: str, mix: dict[str, Any], requests: int) -> Sample:
        sizes = {"recordcount": YCSB_RECORDS, "operationcount": requests, "requestdistribution": "zipfian"}
        return redis_loads.run_ycsb(processes, options.ycsb, server, phase, {"workload": "core", **sizes, **mix})

    for server in servers:
        run(server, "load", {}, YCSB_RECORDS)
    rows = {}
    for label, mix in YCSB_WORKLOADS.items():
        entrants = [contestant(one, label, partial(run, one, "run", mix), 5000, options.seconds) for one in servers]
        rows[label] = rounds.run(entrants, options.rounds)
    return f"go-ycsb with {CONNECTIONS} threads and {YCSB_RECORDS:,} hashes of ten fields, zipfian.\n\n{table(rows)}"


def start_servers(processes: Processes, options: argparse.Namespace) -> list[RedisServer]:
    if options.cluster_port:
        return [RedisServer("Armazém", options.cluster_port, None)]
    if options.sweep:
        return []
    settings = ("--block-cache", SMALL_CACHE) if options.memory else ()
    relaxed = ("--sync", "1s") if options.relaxed else ()
    ours = redis_servers.start_armazem(processes, options.program, processes.scratch / "armazem", *settings, *relaxed)
    servers = [ours, *(PEERS[name](processes, processes.scratch / name) for name in options.peers)]
    if options.one_client or options.relaxed:
        servers.append(redis_servers.start_default_valkey(processes, processes.scratch / "default"))
    if options.before:
        before = redis_servers.start_armazem(processes, options.before, processes.scratch / "before", *settings)
        servers.append(replace(before, name=options.before.resolve().parent.name))
    return servers


def method(options: argparse.Namespace) -> str:
    if options.sweep:
        return "One run."
    said = redis_servers.settings_of_peers([] if options.cluster_port else options.peers)
    if options.relaxed:
        said += "Armazém has `--sync 1s`, and the default Valkey has no log. "
    if options.slow_disk:
        said += f"{SLOW_DISK_METHOD} "
    return f"{said}Medians of {options.rounds} rounds of about {options.seconds:g} s."


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--only", nargs="+", choices=LOADS, default=list(LOADS))
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS))
    parser.add_argument("--before", type=Path, metavar="PROGRAM", help="another build, named by its folder")
    parser.add_argument("--slow-disk", action="store_true")
    parser.add_argument("--relaxed", action="store_true", help="gives Armazém --sync 1s")
    subject = parser.add_mutually_exclusive_group()
    subject.add_argument("--memory", type=int, metavar="KEYS")
    subject.add_argument("--one-client", action="store_true")
    subject.add_argument("--costs", action="store_true")
    subject.add_argument("--arrivals", action="store_true")
    subject.add_argument("--sweep", type=float, metavar="MINUTES")
    subject.add_argument("--ycsb", metavar="PROGRAM")
    subject.add_argument("--cluster-port", type=int, metavar="PORT")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=5, help="of each measurement")
    parser.add_argument("--write-rounds", type=int, default=5, help="of SET with --memory; 0: only GET")
    parser.add_argument("--write-seconds", type=float, default=60, help="of each of these rounds")
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    if min(options.rounds, options.seconds) <= 0:
        parser.error("--rounds and --seconds must be more than 0")
    return options


def main() -> None:
    options = parse_options()
    title = "The Redis protocol"
    measure: Callable[[Processes, list[RedisServer], argparse.Namespace], str] = measure_commands
    if options.memory:
        title, measure = "Memory beside Valkey", measure_memory
    elif options.one_client:
        title, measure = "One client", measure_one_client
    elif options.costs:
        title, measure = "Beside full write load", measure_costs
    elif options.arrivals:
        title, measure = "Random arrivals", measure_arrivals
    elif options.sweep:
        title, measure = "The sweep at full speed", measure_sweep
    elif options.ycsb:
        title, measure = "YCSB", measure_ycsb
    elif options.cluster_port:
        title = "The Redis protocol on a cluster"
    title += " with one sync a second" * options.relaxed
    title += " on a slow disk" * options.slow_disk
    place = ROOT / "build/bench"  # a real disk; the temporary directory may be in memory
    place.mkdir(parents=True, exist_ok=True)
    try:
        with (
            tempfile.TemporaryDirectory(prefix="redis-", dir=place) as scratch,
            Processes(Path(scratch)) as processes,
            slow_syncs(processes) if options.slow_disk else nullcontext(),
        ):
            figures = measure(processes, start_servers(processes, options), options)
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    command = page.command_line("bench/redis.py", sys.argv[1:])
    text = page.section(title, command, f"{method(options)}\n{figures}", options.program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
