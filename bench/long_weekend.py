"""Measures the calls with which six libraries handle a huge backlog, beside Valkey. Both sync before they answer.

    python3 bench/long_weekend.py                                    a million jobs; it takes hours
    python3 bench/long_weekend.py --jobs 100000 --only bullmq laravel
    python3 bench/long_weekend.py --jobs 1000                        only checks that it works; ignore its figures

The programs are those of `./test.sh applications/backlogs`, which installs what they need. bench/README.md explains the
table.
"""

import argparse
import json
import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from lib import job_libraries, page, weekend_report
from lib.observer import Observer
from lib.processes import Failed, Processes
from lib.redis_servers import RedisServer, start_armazem, start_valkey
from lib.say import say
from lib.weekend_report import Pair, Run

ROOT = Path(__file__).resolve().parents[1]
LIBRARIES = {
    "sidekiq": "Sidekiq",
    "bullmq": "BullMQ",
    "bull4": "Bull",
    "celery": "Celery",
    "rq": "RQ",
    "laravel": "Laravel",
}
RUN_SECONDS_MAX = 4 * 3600
VALKEY_BYTES_MAX = 12 << 30
WHOLE = "the whole program"
EXIT_FAILED, EXIT_MISSED = 1, 3


def environment_for(port: int) -> dict[str, str]:
    """tests/applications/endpoint.py describes it."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("REDIS")}
    for prefix in ("REDIS", "REDIS_WORKER"):
        environment |= {f"{prefix}_PORT": str(port), f"{prefix}_URL": f"redis://127.0.0.1:{port}"}
    # Some calls return all jobs, and a million of them can exceed the default heap of Node.js.
    return environment | {"REDIS_HOST": "127.0.0.1", "KEY_PREFIX": "mail", "NODE_OPTIONS": "--max-old-space-size=8192"}


def start_patient_valkey(processes: Processes, directory: Path) -> RedisServer:
    """By default, Valkey answers other clients with BUSY once a script has run for 5 s, which would end the program."""
    server = start_valkey(processes, directory, VALKEY_BYTES_MAX)
    with socket.create_connection(("127.0.0.1", server.port), 30) as connection:
        connection.sendall(b"CONFIG SET busy-reply-threshold %d\r\n" % (1000 * RUN_SECONDS_MAX))
        if (answer := connection.recv(256)) != b"+OK\r\n":
            raise Failed(f"Valkey has refused a setting: {answer!r}")
    return server


def observe(processes: Processes, server: RedisServer, library: str, jobs: int) -> Run:
    """If the program fails, the result has the calls before the failure, and lacks WHOLE."""
    command = [*job_libraries.command_of(processes, f"{library}-weekend"), jobs]
    say(f"{library} with {jobs:,} jobs on {server.name}")
    with Observer(server.groups[0], server.port) as observer:
        began = time.time()
        client = processes.start(library, command, environment_for(server.port))
        code = client.wait(RUN_SECONDS_MAX)
        seconds = time.time() - began
    calls = [json.loads(line) for line in client.log().splitlines() if line.startswith('{"call"')]
    run = {call["call"]: observer.figures(call["began"], call["seconds"]) for call in calls}
    if code == 0:
        run[WHOLE] = observer.figures(began, seconds)
    else:
        say(str(client.failure(f"exit code {code} on {server.name}")))
    return run


def measure(start: Callable[[Processes, Path], RedisServer], library: str, jobs: int) -> Run:
    place = ROOT / "build/bench"  # a real disk; the temporary directory may be in memory
    place.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="weekend-", dir=place) as scratch, Processes(Path(scratch)) as processes:
        try:
            return observe(processes, start(processes, Path(scratch, "data")), library, jobs)
        except (Failed, OSError) as failure:
            say(f"bench: {failure}")
            return {}


def measure_pair(program: Path, library: str, jobs: int) -> Pair:
    return Pair(
        armazem=measure(lambda processes, data: start_armazem(processes, program, data), library, jobs),
        valkey=measure(start_patient_valkey, library, jobs),
    )


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--only", nargs="+", choices=LIBRARIES, default=LIBRARIES)
    parser.add_argument("--jobs", type=int, default=1_000_000, help="each library also runs with a tenth of them")
    parser.add_argument("--document", action="store_true", help="write a section of bench/RESULTS.md for each library")
    options = parser.parse_args()
    if options.jobs <= 0 or options.jobs % 1000:
        parser.error("--jobs must be a positive multiple of 1000")
    if not os.access(options.program, os.X_OK):
        parser.error(f"{options.program} is not a program: build it, or name another with --program")
    return options


def main() -> int:
    options = parse_options()
    failed = missed = False
    for library in options.only:
        small, large = (measure_pair(options.program, library, jobs) for jobs in (options.jobs // 10, options.jobs))
        text = page.section(
            f"The long weekend of {LIBRARIES[library]}",
            f"bench/long_weekend.py --only {library} --jobs {options.jobs} --document",
            f"One run. Two figures in a cell are Armazém / Valkey.\n\n{weekend_report.table(small, large)}",
            options.program,
        )
        print(text, flush=True)
        if options.document:
            page.write(text)
        for target in weekend_report.missed_targets(small, large):
            missed = True
            print(f"MISSED: {target}", flush=True)
        if any(WHOLE not in run for pair in (small, large) for run in (pair.armazem, pair.valkey)):
            failed = True
            print("FAILED: a run did not finish; the reason is on standard error", flush=True)
    return EXIT_FAILED if failed else EXIT_MISSED if missed else 0


if __name__ == "__main__":
    sys.exit(main())
