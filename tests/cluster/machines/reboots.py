"""Reboots one of three machines under load, again and again, and prints how long the clients of the others pause.

    PYTHONPATH=tests:tests/cluster:tests/random:scripts python3 -m machines.reboots --logs FOLDER

The machine returns at once, so during the elections. Every second reboot hits the primary's machine, and every
third stops the machine first. It needs root and build/release. A pause of more than 35 s gives exit code 1.
"""

import argparse
import random
import re
import sys
import time
from pathlib import Path

from machines.network import why_not_here
from machines.operator_at_work import Operator, block, operator_at_work
from machines.traffic import CACHE_TTL_SECONDS, Traffic, traffic

PAUSE_SECONDS_MAX = 35


def reboot(operator: Operator, load: Traffic, of_primary: bool, is_orderly: bool, chance: random.Random) -> float:
    roles = re.findall(r"(?m)^postgres-\d .*ok, (.*)", operator.wait_until_healthy())
    number = chance.choice([at for at, role in enumerate(roles) if role.startswith("primary") == of_primary])
    host, others = operator.hosts[number], [other for other in load.numbers if other != number]
    when, begun = time.strftime("%T", time.gmtime()), time.monotonic()
    if is_orderly:
        host.succeeds("armazem-cluster stop")
    host.kill()
    host.boot()
    host.succeeds("armazem-cluster start")
    load.wait_until_served(load.numbers)
    pauses = load.pauses(others, begun)
    figures = ", ".join(f"{kind} {seconds:.1f} s" for kind, seconds in pauses.items())
    print(f"{when} {host.name} ({roles[number]}), {'stopped' if is_orderly else 'power cut'}: {figures}", flush=True)
    return max(pauses.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--logs", type=Path, required=True, help="a new folder for the logs and the clients' histories")
    parser.add_argument("--reboots", type=int, default=20)
    parser.add_argument("--minutes", type=float, default=60, help="no reboot begins after this time (default 60)")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(2**31))
    options = parser.parse_args()
    if reason := why_not_here():
        sys.exit(f"not run: {reason}")
    print(f"seed {options.seed}", flush=True)
    options.logs.mkdir(parents=True)
    chance, end, pauses = random.Random(options.seed), time.monotonic() + options.minutes * 60, []
    with operator_at_work() as operator:
        try:
            operator.add_to_file(block("toml", "[settings]") + f'cache-ttl = "{CACHE_TTL_SECONDS}s"\n')
            operator.prepare()
            operator.start_together()
            with traffic(operator, options.logs) as load:
                while len(pauses) < options.reboots and time.monotonic() < end:
                    pauses.append(reboot(operator, load, len(pauses) % 2 == 0, len(pauses) % 3 == 2, chance))
        finally:
            operator.keep_logs(options.logs)
    print(f"longest pause of {len(pauses)} reboots: {max(pauses):.1f} s")
    sys.exit(max(pauses) > PAUSE_SECONDS_MAX)


if __name__ == "__main__":
    main()
