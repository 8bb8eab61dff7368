"""The measurements of job queues. Each starts its own servers, and returns its part of the page."""

import itertools
import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from lib import cpu, job_libraries, job_replay, redis_servers, rounds, waiting_clients
from lib.armazem import Armazem
from lib.collection_figures import processor_seconds
from lib.hot_key import own_postgres
from lib.job_libraries import LIBRARIES, VERBS
from lib.processes import Processes
from lib.redis_loads import VALUE, Sample
from lib.redis_servers import PEERS, RedisServer
from lib.redis_table import Results, markdown, ratio_cell, table
from lib.rounds import Contestant
from lib.slow_disk import SLOW_DISK_METHOD, slow_syncs

IDLE_WORKERS = 1000
SUBSCRIBERS = 100
REPLAY_TURNS = 10  # in each round
BLOCK_CACHE = "128MiB"
BACKLOG_QUEUE = "backlog"
BACKLOG_MEMORY_BYTES_MAX = 16 << 30  # of Valkey
DRAIN_SLICES = 10
DRAIN_SPARE_JOBS = 2000  # A worker takes some jobs beyond each slice.
SETTLE_SECONDS = 120


@dataclass(frozen=True)
class Setup:
    processes: Processes
    program: Path
    before: list[Path]
    peers: list[str]
    rounds: int
    seconds: float
    jobs: int
    cluster_jobs: int
    backlog: int
    libraries: list[str]

    def method(self) -> str:
        return f"{redis_servers.settings_of_peers(self.peers)}Medians of {self.rounds} rounds."

    def folder(self) -> Path:
        return self.processes.scratch / f"data-{self.processes.started}"

    def armazem(self, *options: str) -> RedisServer:
        return redis_servers.start_armazem(self.processes, self.program, self.folder(), *options)

    def start_peers(self) -> list[RedisServer]:
        return [PEERS[name](self.processes, self.folder()) for name in self.peers]

    def servers(self) -> list[RedisServer]:
        earlier = [replace(replace(self, program=one).armazem(), name=one.parent.name) for one in self.before]
        return [self.armazem(), *earlier, *self.start_peers()]

    def in_turns(self, servers: list[RedisServer], load: Callable[[int], Sample]) -> Results:
        """`load` gets a server's port."""

        def contestant(server: RedisServer) -> Contestant:
            return Contestant(server.name, server.name, server.groups, lambda _: load(server.port))

        return rounds.run([contestant(server) for server in servers], self.rounds)


def replay(setup: Setup) -> str:
    servers = replace(setup, peers=[name for name in setup.peers if name == "valkey"]).servers()
    return job_replay.compare(setup.processes, servers, REPLAY_TURNS * setup.rounds)


def rates(setup: Setup) -> str:
    servers, tables = setup.servers(), []
    for library in setup.libraries:
        able = [server for server in servers if server.name != "Kvrocks" or "BullMQ" not in library]
        jobs = max(2, int(setup.jobs * LIBRARIES[library]))
        rows = {}
        for verb, participle in VERBS.items():
            entrants = [
                job_libraries.contestant(setup.processes, server.name, [server], library, verb, jobs) for server in able
            ]
            rows[f"{library}, jobs {participle}"] = rounds.run(entrants, setup.rounds)
        tables.append(table(rows))
    method = (
        f"{setup.jobs:,} jobs of 200 bytes (asynq and Sidekiq: a quarter, Celery: a twentieth), 50 at once (Sidekiq: "
        "10, Celery: 1).\nEach turn starts a new client process, except for warm BullMQ. BullMQ refuses Kvrocks."
    )
    return "\n\n".join([f"{setup.method()}\n{method}", *tables])


def milliseconds(result: dict[str, dict[str, float]]) -> list[str]:
    return [f"{result[name]['median'] / 1000:.2f} ms" for name in ("p50_us", "p99_us")]


def wake_up(setup: Setup) -> str:
    results = setup.in_turns(setup.servers(), lambda port: waiting_clients.wake_ups(port, port, setup.seconds))
    ours = results["Armazém"]["p50_us"]["median"]
    rows = [[name, *milliseconds(one), f"{ours / one['p50_us']['median']:.2f}"] for name, one in results.items()]
    head = ["from RPUSH to the answer of a waiting BLPOP", "median", "p99", "Armazém's median, relative"]
    return f"{setup.method()}\n\n{markdown(head, rows)}"


def slow_disk(setup: Setup) -> str:
    with slow_syncs(setup.processes):
        return "\n\n".join([SLOW_DISK_METHOD, rates(setup), wake_up(setup)])


def drain(setup: Setup) -> str:
    """Job numbers sort as text, so the first jobs lie far apart, and the later ones are neighbours."""
    full, empty = (setup.armazem("--block-cache", BLOCK_CACHE) for _ in range(2))

    def rate(server: RedisServer, verb: str, jobs: int) -> float:
        return job_libraries.run_warm(setup.processes, server.port, BACKLOG_QUEUE, verb, jobs)["per_second"]

    def usual_rate() -> float:
        rate(empty, "add", setup.jobs)
        return rate(empty, "finish", setup.jobs)

    job_libraries.run(setup.processes, "BullMQ", [full.port], BACKLOG_QUEUE, "fill", setup.backlog + DRAIN_SPARE_JOBS)
    cpu.settle(full.groups, SETTLE_SECONDS)
    usual_rate()
    first = max(1, setup.backlog // 100)
    sizes = [first, *[max(1, (setup.backlog - first) // DRAIN_SLICES)] * DRAIN_SLICES]
    ours, usual = zip(*((rate(full, "finish", size), usual_rate()) for size in sizes), strict=True)
    rows = []
    for label, count in (("the first 1 %", 1), ("all", len(sizes))):
        with_backlog, without = (statistics.harmonic_mean(each[:count], sizes[:count]) for each in (ours, usual))
        rows.append([label, f"{with_backlog:,.0f}", f"{with_backlog / without:.2f}"])
    method = (
        f"A warm BullMQ finishes all jobs in {len(sizes)} slices. After each, it finishes {setup.jobs:,} jobs on a "
        f"server without a backlog.\nBoth have `--block-cache {BLOCK_CACHE}`."
    )
    return f"{method}\n\n{markdown([f'of {setup.backlog:,} waiting jobs', 'per second', 'relative'], rows)}"


def backlog_row(setup: Setup, start: Callable[[], RedisServer]) -> list[str]:
    """Compares two servers of one kind, of which one has the backlog."""
    full, empty = start(), start()
    job_libraries.run(setup.processes, "BullMQ", [full.port], BACKLOG_QUEUE, "fill", setup.backlog)
    cpu.settle(full.groups, SETTLE_SECONDS)
    entrants = [
        job_libraries.contestant(setup.processes, "backlog", [full], "BullMQ", "add", setup.jobs, BACKLOG_QUEUE),
        job_libraries.contestant(setup.processes, "empty", [empty], "BullMQ", "add", setup.jobs),
    ]
    added = rounds.run(entrants, setup.rounds)
    row = [full.name, f"{full.resident_bytes() / 2**20:,.0f} MiB", f"{added['backlog']['per_second']['median']:,.0f}"]
    row.append(ratio_cell(added, "backlog", "empty"))
    for process in filter(None, (full.process, empty.process)):
        setup.processes.stop(process)
    return row


def backlog(setup: Setup) -> str:
    starts = [lambda: setup.armazem("--block-cache", BLOCK_CACHE)]
    if "valkey" in setup.peers:
        starts.append(lambda: redis_servers.start_valkey(setup.processes, setup.folder(), BACKLOG_MEMORY_BYTES_MAX))
    head = [f"{setup.backlog:,} waiting BullMQ jobs", "resident memory", "added per second", "relative (range)"]
    method = (
        f"Armazém has `--block-cache {BLOCK_CACHE}`, and Valkey `appendfsync always`. A script fills the backlog with "
        f"copies of a job, each with other data.\nBullMQ then adds {setup.jobs:,} jobs, in turns with a "
        f"server of the same kind that has no backlog. The ratios are relative to that one. Medians of {setup.rounds} "
        "rounds."
    )
    return f"{method}\n\n{markdown(head, [backlog_row(setup, start) for start in starts])}"


def idle(setup: Setup) -> str:
    ours = Armazem(setup.processes, setup.program, setup.folder(), ("--redis-port", "0"))

    def share_of_a_core(server: RedisServer) -> str:
        with waiting_clients.connections(server.port, IDLE_WORKERS) as workers:
            cpu.settle(server.groups, SETTLE_SECONDS)
            used, begun = processor_seconds(server), time.monotonic()
            waiting_clients.poll_idly(workers, setup.rounds * setup.seconds)
            return f"{server.name} {100 * (processor_seconds(server) - used) / (time.monotonic() - begun):.1f} %"

    syncs = partial(ours.metric, "armazem_store_batches_total")
    before = syncs()
    shares = [share_of_a_core(redis_servers.port_of(ours))]
    synced = syncs() - before
    shares += map(share_of_a_core, setup.start_peers())
    return (
        f"{IDLE_WORKERS:,} idle workers, each with a BRPOP of {waiting_clients.POLL_SECONDS} s, cost this much of a "
        f"core: {', '.join(shares)}.\nArmazém synced {synced:.0f} times meanwhile."
    )


def messages(setup: Setup) -> str:
    servers, rows = setup.servers(), {}
    for label, pipeline in {"PUBLISH": 1, "PUBLISH in pipelines of 100": 100}.items():
        load = partial(waiting_clients.fan_out, subscribers=SUBSCRIBERS, pipeline=pipeline, seconds=setup.seconds)
        rows[label] = setup.in_turns(servers, load)
    method = f"Each message has {len(VALUE)} bytes and reaches {SUBSCRIBERS} subscribers."
    return f"{setup.method()}\n{method}\n\n{table(rows)}"


def cluster(setup: Setup) -> str:
    jobs = setup.cluster_jobs
    with ExitStack() as databases:

        def two_apis(program: Path) -> list[RedisServer]:
            url = databases.enter_context(own_postgres(setup.processes))
            return [replace(setup, program=program).armazem("--store", url) for _ in range(2)]

        apis, rows = two_apis(setup.program), []
        columns = {"one API process": apis[:1], "two API processes": apis}
        columns |= {f"two of {one.parent.name}": two_apis(one) for one in setup.before}
        for library, (verb, participle) in itertools.product(("BullMQ", "asynq"), VERBS.items()):
            entrants = [
                job_libraries.contestant(setup.processes, name, servers, library, verb, jobs)
                for name, servers in columns.items()
            ]
            results = rounds.run(entrants, setup.rounds).values()
            rows.append([f"{library}, jobs {participle}", *(f"{one['per_second']['median']:,.0f}" for one in results)])
        places = [RedisServer(name, api.port, None) for name, api in zip(("the same", "another"), apis, strict=True)]
        waits = setup.in_turns(places, lambda port: waiting_clients.wake_ups(apis[0].port, port, setup.seconds))
    return "\n\n".join(
        [
            f"{jobs:,} jobs of 200 bytes in one queue. Each API process has one client, with 50 jobs at once. "
            f"PostgreSQL has no standby. Medians of {setup.rounds} rounds.",
            markdown(["per second", *columns], rows),
            markdown(
                ["from RPUSH to the answer of a waiting BLPOP", "median", "p99"],
                [[f"at {name} API process", *milliseconds(one)] for name, one in waits.items()],
            ),
        ]
    )
