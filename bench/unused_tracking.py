"""Counts the server's instructions per command while no client tracks, relative to a program without CLIENT TRACKING.

python3 bench/unused_tracking.py OLDER_PROGRAM build/release/bin/armazem

It needs Valgrind. The exit code is 3 if a command costs more than 2% more. Pipelines are the worst case, because they
share all other costs. Use an idle machine, because timers add instructions while the server waits for a processor.
"""

import argparse
import json
import re
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from lib.armazem import clean_environment, serve_command
from lib.processes import Processes
from support.resp import Error, RespConnection

RATIO_MAX = 1.02
PIPELINE = 8
ROUNDS = 10
SAMPLES = 15  # The lowest counts, because timers and background threads only add instructions.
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


def instructions_per_command(program: Path) -> dict[str, float]:
    counts: dict[str, list[float]] = {name: [] for name in LOADS}
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        counter = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/counts"]
        serve = serve_command(program, f"{folder}/data", ("--redis-port", "0", "--threads", "1"))
        server = processes.start("armazem", [*counter, *serve], env=clean_environment())
        server.wait_ready(lambda: '"listening"' in server.log() and '"Redis protocol"' in server.log(), 300)
        port = next(json.loads(line)["port"] for line in server.log().splitlines() if '"Redis protocol"' in line)
        with RespConnection(("127.0.0.1", port)) as redis:
            # Valgrind translates code at its first use, so these may exceed a limit of time.
            redis.pipeline([load.format(f"key:{key}").split() for load in LOADS.values() for key in range(PIPELINE)])
            for number, (name, load) in enumerate([*LOADS.items()] * SAMPLES, 1):
                processes.run("zero", ["vgdb", f"--pid={server.pid}", "zero"], 60)
                repeat(redis, load, ROUNDS)
                processes.run("dump", ["vgdb", f"--pid={server.pid}", "dump"], 60)
                (total,) = re.findall(r"^totals: (\d+)", Path(folder, f"counts.{number}").read_text(), re.MULTILINE)
                counts[name].append(int(total) / ROUNDS / PIPELINE)
    return {name: min(samples) for name, samples in counts.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs=2, type=Path, metavar="PROGRAM")
    before, after = (instructions_per_command(program.resolve()) for program in parser.parse_args().programs)
    for name in LOADS:
        print(
            f"{name}: {before[name]:,.0f} and {after[name]:,.0f} instructions, ratio {after[name] / before[name]:.3f}"
        )
    sys.exit(3 if any(after[name] > RATIO_MAX * before[name] for name in LOADS) else 0)


if __name__ == "__main__":
    main()
