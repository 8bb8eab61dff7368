"""Runs a whole cluster under a steady load, with short retention times. Fails if a process does not level off.

    ./test.sh cluster/ageing --minutes 15

The cluster warms up in the first third of the time. With less than ten minutes, that is too short for the verdict.
"""

from __future__ import annotations

import argparse
import sys
import time
from pathlib import Path

from ageing import figures
from ageing.load import Load
from cluster import Cluster, log_rotation, ports
from cluster.guard.calls import Patroni
from support.scratch import scratch_directory

SAMPLE_SECONDS = 5
FAILED_SHARE_MAX = 0.01
SETTINGS = 'retention = "30s"\npurge-interval = "5s"\ncache-ttl = "10s"\nclock-trusted-after = "0s"\n'
POSTGRES = {
    "wal_keep_size": "16MB",
    "max_slot_wal_keep_size": "64MB",
    "min_wal_size": "16MB",
    "max_wal_size": "32MB",
    "checkpoint_timeout": "30s",
    "autovacuum_naptime": "5s",
}
LOG_BYTES_MAX = 64 << 10
# The change log keeps a million positions, and no setting changes that. With these gaps, they last for 25 s.
SKIP_POSITIONS = "SELECT setval('armazem_positions', nextval('armazem_positions') + 200000)"


def start(cluster: Cluster) -> None:
    log_rotation.LOG_BYTES_MAX = LOG_BYTES_MAX
    cluster.start()
    address = f"127.0.0.1:{cluster.tiers['sql'].primary().patroni_port}"
    patroni = Patroni(address, cluster.settings.secret("patroni"))
    patroni.change("PATCH", "/config", {"postgresql": {"parameters": POSTGRES}})


def observe(cluster: Cluster, load: Load, minutes: int) -> list[figures.Sample]:
    samples: list[figures.Sample] = []
    begun = time.monotonic()
    for number in range(1, minutes * 60 // SAMPLE_SECONDS + 1):
        load.stopping.wait(max(0, begun + number * SAMPLE_SECONDS - time.monotonic()))
        samples.append(figures.sample(cluster))
        cluster.tiers["sql"].primary().sql(SKIP_POSITIONS, "armazem")
        if number * SAMPLE_SECONDS % 60 == 0:
            print(f"minute {number * SAMPLE_SECONDS // 60} of {minutes}: {load.rounds} rounds", flush=True)
    return samples


def age(folder: Path, minutes: int) -> list[str]:
    """Returns what is wrong."""
    config = folder / "ageing.toml"
    config.write_text(SETTINGS)
    shape = {"apis": 1, "workers": 1, "sql": "patroni", "redis_port": ports.FROM_BASE}
    cluster = Cluster.make(folder / "data", free_ports=True, options={"config": str(config)}, **shape)
    load = Load(cluster.settings.ports.of("nginx"), cluster.settings.choices.redis_port)
    try:
        start(cluster)
        load.start()
        samples = observe(cluster, load, minutes)
    finally:
        load.stopping.set()
        failures = list(load.failures)
        cluster.stop()
    print(f"\nThe peak of each third; {load.rounds} rounds of 9 requests, {len(failures)} failed.\n")
    print(figures.table(samples))
    wrong = [f"{name}: {kind} does not level off" for name, kind in figures.growing(samples)]
    if not load.rounds or len(failures) > FAILED_SHARE_MAX * load.rounds:
        wrong.append(f"the load was not steady: {failures[:3]}")
    return wrong


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=int, default=15)
    minutes = parser.parse_args().minutes
    if minutes < 1:
        parser.error("--minutes must be at least 1")
    with scratch_directory() as folder:
        wrong = age(folder, minutes)
    sys.exit("\n".join(wrong) or None)


if __name__ == "__main__":
    main()
