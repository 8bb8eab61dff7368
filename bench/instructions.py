"""Counts the instructions per command in pipelines, and per job of BullMQ, for one or more programs and for Valkey.

python3 bench/instructions.py build/release/bin/armazem [OTHER_PROGRAM ...]

It needs Valgrind. Use an idle machine, because timers add instructions while the server waits for a processor.
"""

import argparse
import itertools
import re
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from lib.armazem import clean_environment, serve_command
from lib.job_replay import RecordedJob
from lib.processes import Processes, free_port
from lib.redis_servers import answers_ping, find_program
from lib.redis_table import markdown
from support.resp import Error, RespConnection

PIPELINE = 16
ROUNDS = 10
SAMPLES = 15  # The lowest counts, because timers and background threads only add instructions.
JOBS = 100
LOADS = {
    "GET": "GET {}",
    "SET": "SET {} " + "v" * 100,
    "EVAL": "EVAL return(redis.call('get',KEYS[1])) 1 {}",
}


def repeat(redis: RespConnection, load: str, rounds: int) -> None:
    commands = [load.format(f"key:{number}").split() for number in range(PIPELINE)]
    for _ in range(rounds):
        answers = redis.pipeline(commands)
        if any(isinstance(answer, Error) for answer in answers):
            sys.exit(f"bench: {answers}")


def command_of(program: Path | None, folder: str, port: int) -> list[str]:
    if program:
        return serve_command(program.resolve(), f"{folder}/data", ("--redis-port", str(port), "--threads", "1"))
    settings = ["--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--maxmemory", "1gb"]
    return [find_program("valkey-server"), *settings, "--appendonly", "yes", "--appendfsync", "always"]


def record_job(processes: Processes, command: list[str], port: int) -> RecordedJob:
    server = processes.start("first", command, env=clean_environment())
    server.wait_ready(lambda: answers_ping(port), 60)
    job = RecordedJob(processes, port)
    with RespConnection(("127.0.0.1", port)) as redis:
        redis.pipeline([("SCRIPT", "LOAD", source) for source in job.sources])  # Only these outlast a restart.
    processes.stop(server)
    return job


def instructions_per_command(program: Path | None) -> dict[str, float]:
    counts: dict[str, list[float]] = {}
    dumps = itertools.count(1)
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        counter = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/counts"]
        port = free_port()
        # Under Valgrind, BullMQ's scripts would exceed our limit for compiling a new one. So they are stored before.
        job = record_job(processes, command_of(program, folder, port), port) if program else None
        server = processes.start("server", [*counter, *command_of(program, folder, port)], env=clean_environment())
        server.wait_ready(lambda: answers_ping(port), 300)

        def count(name: str, work: Callable[[], None], commands: int) -> None:
            processes.run("zero", ["vgdb", f"--pid={server.pid}", "zero"], 60)
            work()
            processes.run("dump", ["vgdb", f"--pid={server.pid}", "dump"], 60)
            (total,) = re.findall(r"^totals: (\d+)", Path(folder, f"counts.{next(dumps)}").read_text(), re.MULTILINE)
            counts.setdefault(name, []).append(int(total) / commands)

        with RespConnection(("127.0.0.1", port)) as redis:
            # Valgrind translates code at its first use, so these may exceed a limit of time.
            redis.pipeline([load.format(f"key:{key}").split() for load in LOADS.values() for key in range(PIPELINE)])
            for name, load in [*LOADS.items()] * SAMPLES:
                count(name, partial(repeat, redis, load, ROUNDS), ROUNDS * PIPELINE)
        job = job or RecordedJob(processes, port)
        for _ in range(SAMPLES):
            for name, commands in job.turn(JOBS):
                count(f"job {name}", partial(job.send, commands), JOBS)
    return {name: min(samples) for name, samples in counts.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", type=Path, metavar="PROGRAM")
    counts = {str(one or "Valkey"): instructions_per_command(one) for one in [*parser.parse_args().programs, None]}
    rows = [
        [name, *(f"{each[load]:,.0f} ({each[load] / counts['Valkey'][load]:.2f})" for load in each)]
        for name, each in counts.items()
    ]
    print(markdown(["instructions (relative to Valkey)", *counts["Valkey"]], rows))


if __name__ == "__main__":
    main()
