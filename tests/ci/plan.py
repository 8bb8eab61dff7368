"""Chooses the stages that `./test.sh ci` runs after those that it always runs.

    python3 tests/ci/plan.py --minutes N

Prints a line for each stage whose paths the last commits changed: its name, its minutes, and `run` or `left` (no
minutes were left for it). The stage of the newest change comes first. The choice depends on the commit alone: the
minutes are those of the table below, not of the machine.
"""

import argparse
import fnmatch
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RECENT_COMMITS = 50


@dataclass(frozen=True)
class Stage:
    name: str
    minutes: int  # on two idle cores, after the stages that always run
    paths: str  # patterns, separated by blanks; * also matches /

    def concerns(self, path: str) -> bool:
        return any(fnmatch.fnmatchcase(path, pattern) for pattern in self.paths.split())


DRIVERS = "src/adapters/postgres/* src/adapters/rabbitmq/* src/adapters/redis/*"
SERVING = "src/http/* src/resp/* src/access/* src/server/* src/monitoring/* src/client/*"
CLUSTER = "scripts/cluster/* deploy/nginx/* deploy/haproxy/* deploy/postgres/* deploy/rabbitmq/* deploy/redis/*"
IMAGES = ".dockerignore deploy/Dockerfile deploy/postgres/Dockerfile deploy/*.sh deploy/images.env scripts/packages.sh"
CONTAINERS = "deploy/compose*.yaml deploy/cockroach/* scripts/containers/* scripts/first_start/* tests/docker/*"
IN_CONTAINERS = "deploy/postgres/*.sh scripts/cluster/guard/*"

# Of the stages that one commit concerns, the earlier ones run first.
STAGES = (
    Stage("hygiene", 6, "src/* .clang-tidy tests/hygiene/tidy.py"),
    Stage("simulation", 4, "src/core/* src/service/* src/worker/* src/ports/* tests/simulation/* tests/checker/*"),
    Stage("released", 7, f"{SERVING} src/cli/* src/app/* web/openapi.json tests/released/*"),
    Stage("applications", 18, "src/resp/* tests/applications/* examples/spring-session/* examples/job-queue/*"),
    Stage("docker", 30, f"{IMAGES} {CONTAINERS} {IN_CONTAINERS} CMakeLists.txt CMakePresets.json cmake/*"),
    Stage("current", 10, f"{CLUSTER} {DRIVERS} tests/current/* tests/support/current_servers.py"),
    Stage("cluster", 22, f"{CLUSTER} {DRIVERS} {SERVING} scripts/first_start/* start.sh stop.sh tests/cluster/*"),
    Stage("failover", 10, f"{CLUSTER} {DRIVERS} src/service/* src/worker/* tests/e2e/*"),
    Stage("machines", 14, f"{CLUSTER} deploy/package/armazem-cluster* cmake/install.cmake tests/machines/*"),
    Stage("asan", 10, f"{SERVING} src/algorithms/* src/io/* src/adapters/* src/async/* tests/contract/*"),
    Stage("tsan", 14, "src/io/* src/async/* src/*server/* src/adapters/rabbitmq/* tests/tsan.supp"),
    Stage("faults", 9, f"{CLUSTER} {DRIVERS} src/service/* src/worker/* tests/faults/* tests/checker/*"),
    Stage("deploy", 4, "deploy/kubernetes/* deploy/prometheus/* deploy/grafana/* tests/deploy/*"),
    Stage("extras", 7, "bench/* load/* examples/* clients/* src/io/tls* tests/load/* tests/examples/*"),
)


def recent_changes(repository: Path) -> list[list[str]]:
    """The paths of each recent commit, the newest commit first. A moved file counts with both of its paths."""
    log = subprocess.run(
        [
            "git",
            "-c",
            "core.quotePath=false",
            "log",
            f"--max-count={RECENT_COMMITS}",
            "--topo-order",
            "--no-renames",
            "--name-only",
            "--format=%x00",
        ],
        cwd=repository,
        stdout=subprocess.PIPE,
        text=True,
        check=True,
        timeout=60,
    ).stdout
    return [commit.strip().splitlines() for commit in log.split("\0")[1:]]


def concerned(changes: Sequence[Sequence[str]]) -> list[Stage]:
    """Documents concern no stage, wherever they are: the tests that read them always run."""
    found = (
        stage
        for paths in changes
        for stage in STAGES
        if any(stage.concerns(path) for path in paths if not path.endswith(".md"))
    )
    return list(dict.fromkeys(found))


def within(minutes: int, stages: Sequence[Stage]) -> list[Stage]:
    """The first stage runs even if it takes longer than all minutes. Otherwise a long stage would never run."""
    chosen: list[Stage] = []
    for stage in stages:
        if stage.minutes <= minutes or (not chosen and minutes > 0):
            chosen.append(stage)
            minutes -= stage.minutes
    return chosen


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=int, required=True, help="for these stages together")
    parser.add_argument("--repository", type=Path, default=ROOT, metavar="FOLDER")
    options = parser.parse_args()
    try:
        stages = concerned(recent_changes(options.repository))
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"The stages cannot be chosen without the history of git: {error}")
    chosen = within(options.minutes, stages)
    for stage in stages:
        print(stage.name, stage.minutes, "run" if stage in chosen else "left")


if __name__ == "__main__":
    main()
