"""Measures what `--archive` costs and saves, beside a server without it. The archive is a MinIO on loopback, with TLS.

    python3 bench/archive_cost.py --document
    python3 bench/archive_cost.py --rounds 1 --keys 100000    only checks that it works; ignore its figures

It needs Node.js, redis-tools, curl, openssl and pytest. If MinIO is not in PATH, it is installed with micromamba.
"""

import argparse
import base64
import contextlib
import itertools
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "tests"))

from lib import cpu, job_libraries, page, redis_loads, rounds  # noqa: E402 (the path comes first)
from lib.armazem import Armazem  # noqa: E402
from lib.processes import Failed, Processes, wait_until  # noqa: E402
from lib.redis_loads import SET_VARIED, Load, Sample  # noqa: E402
from lib.redis_servers import port_of  # noqa: E402
from support.minio import CREDENTIALS, Minio  # noqa: E402
from support.resp import RespConnection  # noqa: E402
from support.thread_times import busy_seconds  # noqa: E402

JOBS = 10_000
SETS = 100_000
LOST_DISKS = 10
RESTORES = 3
SECONDS_MAX = 1800
Rows = dict[str, str]


def random_text(_: int = 0) -> str:
    return base64.b64encode(os.urandom(75)).decode()


def sent_bytes(server: Armazem) -> float:
    """Waits until the archive has all writes."""
    begun = time.monotonic()
    wait_until(lambda: time.monotonic() - begun > server.metric("armazem_archive_lag_seconds"), SECONDS_MAX, "it", 0.1)
    return server.metric("armazem_archive_sent_bytes_total")


def archive_seconds(server: Armazem) -> float:
    """Returns the CPU time of the archive's threads, when they have sent all writes."""
    sent_bytes(server)
    return busy_seconds(server.process.pid, "archive-")


def with_range(ratios: dict[str, float]) -> str:
    return "{median:.2f} ({min:.2f} to {max:.2f})".format(**ratios)


class Bench:
    def __init__(self, processes: Processes, minio: Minio, options: argparse.Namespace) -> None:
        self.processes, self.minio, self.options = processes, minio, options

    def serve(self, name: str, archived: bool = True) -> Armazem:
        flags = ["--redis-port", "0", *(["--archive", self.minio.url(name), "--restore-if-empty"] if archived else [])]
        return Armazem(self.processes, self.options.program, self.processes.scratch / name, flags)

    def sets(self, pipeline: int, count: int, server: Armazem, _: int = 0) -> Sample:
        return redis_loads.run_benchmark(self.processes, port_of(server), Load("SET", SET_VARIED, pipeline), count)

    def jobs(self, verb: str, server: Armazem, number: int) -> Sample:
        return job_libraries.run(self.processes, "BullMQ", [port_of(server).port], f"queue-{number}", verb, JOBS)

    def rates(self) -> Rows:
        servers = {"with": self.serve("rates"), "without": self.serve("plain-rates", archived=False)}
        loads: dict[str, Callable[[Armazem, int], Sample]] = {
            "BullMQ, jobs added": partial(self.jobs, "add"),
            "BullMQ, jobs finished": partial(self.jobs, "finish"),
            "SET": partial(self.sets, 1, SETS),
            "SET in pipelines of 16": partial(self.sets, 16, 5 * SETS),
        }
        rows = {}
        for label, load in loads.items():
            pair = [
                rounds.Contestant(key, f"{label}, {key}", one.groups, partial(load, one))
                for key, one in servers.items()
            ]
            before = archive_seconds(servers["with"])
            ratios = rounds.ratio(rounds.run(pair, self.options.rounds), "with", "without")
            each = (archive_seconds(servers["with"]) - before) / sum(sample["requests"] for sample in pair[0].samples)
            rows[f"{label}: rate relative to no archive"] = with_range(ratios)
            rows[f"{label}: CPU time of the archive's threads for each"] = f"{each * 1e6:.1f} µs"
        return rows

    def sizes(self) -> Rows:
        server = self.serve("sizes")
        redis_loads.send_all(port_of(server), (("SET", f"key:{number:012}", random_text()) for number in range(SETS)))
        of_sets = sent_bytes(server)
        for verb in job_libraries.VERBS:
            self.jobs(verb, server, 0)
            of_jobs = sent_bytes(server) - of_sets
        return {
            "bytes sent for a SET of 100 random characters": f"{of_sets / SETS:.0f}",
            "bytes sent for a BullMQ job of 200, added and later finished": f"{of_jobs / JOBS:.0f}",
        }

    def loss(self) -> Rows:
        """One client writes the time, beside 50 that write as fast as they can."""
        server, losses = self.serve("loss"), []
        for _ in range(LOST_DISKS):
            command = redis_loads.benchmark_command(port_of(server), Load("SET", SET_VARIED), 100 * SETS)
            load = self.processes.start("load", command)
            end = time.monotonic() + random.uniform(2, 3)
            with RespConnection(("127.0.0.1", port_of(server).port)) as redis:
                while (now := time.monotonic()) < end:
                    redis("SET", "time", now)
            os.kill(server.process.pid, signal.SIGKILL)
            self.processes.stop(load)
            self.processes.stop(server.process)
            shutil.rmtree(self.processes.scratch / "loss")
            server = self.serve("loss")
            with RespConnection(("127.0.0.1", port_of(server).port)) as redis:
                losses.append(now - float(redis("GET", "time")))
        return {
            f"writes lost with the disk, under load, in {LOST_DISKS} tries": f"{min(losses):.1f} to {max(losses):.1f} s"
        }

    def seconds_of(self, *command: object) -> float:
        begun, target = time.monotonic(), self.processes.scratch / "copy"
        self.processes.run("copy", [self.options.program, *command, "--to", target], SECONDS_MAX)
        seconds = time.monotonic() - begun
        shutil.rmtree(target)
        return seconds

    def large(self) -> Rows:
        keys = f"{self.options.keys:,} keys"
        archived, plain = pair = self.serve("large"), self.serve("plain-large", archived=False)

        def added_memory() -> str:
            return f"{(archived.memory()['peak_bytes'] - plain.memory()['peak_bytes']) / 2**20:.0f} MiB"

        commands = redis_loads.strings(self.options.keys, random_text)
        while some := list(itertools.islice(commands, 20_000)):
            for server in pair:
                redis_loads.send_all(port_of(server), some)
        sent_bytes(archived)
        cpu.settle(archived.groups + plain.groups, SECONDS_MAX)
        rows = {f"added peak memory while {keys} are written": added_memory()}
        restores, ratios = [], []
        for _ in range(RESTORES):
            restores.append(self.seconds_of("restore", "--archive", self.minio.url("large")))
            ratios.append(restores[-1] / self.seconds_of("backup", "--data", self.processes.scratch / "large"))
        self.minio.close()
        for server in pair:
            self.sets(16, self.options.keys // 10, server)
        rows["the same after further writes, while the bucket is down"] = added_memory()
        rows[f"seconds for a restore of {keys}, in {RESTORES} tries"] = with_range(rounds.spread(restores))
        rows["the same relative to their backup"] = with_range(rounds.spread(ratios))
        return rows


PARTS = {"loss": Bench.loss, "rates": Bench.rates, "sizes": Bench.sizes, "large": Bench.large}


def measure(part: Callable[[Bench], Rows], options: argparse.Namespace) -> Rows:
    place = ROOT / "build/bench"  # The temporary directory may be in memory.
    place.mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory(prefix="archive-", dir=place) as scratch,
        contextlib.closing(Minio(Path(scratch))) as minio,
        Processes(Path(scratch)) as processes,
    ):
        return part(Bench(processes, minio, options))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--rounds", type=int, default=15, help="one round varies by more than the archive costs")
    parser.add_argument("--keys", type=int, default=10_000_000)
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    os.environ.update(CREDENTIALS)
    lines = [
        f"MinIO with TLS shares the machine. Rates have {options.rounds} rounds.",
        "",
        "| | result |",
        "| --- | --- |",
    ]
    try:
        for name in options.only:
            lines += [f"| {label} | {figure} |" for label, figure in measure(PARTS[name], options).items()]
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    command = page.command_line("bench/archive_cost.py", sys.argv[1:])
    text = page.section("The archive", command, "\n".join(lines), options.program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
