"""Cuts the power of the primary's machine five times, and prints how long the clients of the others pause.

    PYTHONPATH=tests:tests/cluster:tests/random:scripts python3 -m machines.lose_the_primary

It needs root and build/release, and takes about ten minutes. In two rounds, that machine is made etcd's leader just
before. The exit code is 1 if a pause is longer than 25 s, so use an idle computer.
"""

from __future__ import annotations

import argparse
import re
import sys
import time

from machines.network import Host, why_not_here
from machines.operator_at_work import Operator, block, operator_at_work
from machines.traffic import HTTP_PROBES, REDIS_PROBES, SERVED_SECONDS, Probe
from support.wait import until

PAUSE_SECONDS_MAX = 25
GUARD = "$(cut -d' ' -f1 /var/lib/armazem-machine/pids/postgres-?-guard.pid)"
# How the machine stands to etcd's leadership when it is lost.
ROUNDS = {
    "follower": "as the guard has left it",
    "former-leader": "it was etcd's leader until the guard moved that, a moment before",
    "leader": "it is etcd's leader, because the guard is held back",
}
# Runs on the machine. Prints whether its node of etcd leads, after it has asked for that if told so.
ASK_ETCD = """PYTHONPATH=/usr/local/share/armazem/scripts /usr/bin/python3 -B - <<'END'
import time
from cluster.machines.machine import Machine
from cluster.machines.settings import DATA
store = Machine.installed(DATA).store
nodes = {{node.client().ask("maintenance/status", {{}})["header"]["member_id"]: node for node in store.etcd}}
own = next(member for member, node in nodes.items() if node in store.components)
def leader():
    return nodes[own].client().ask("maintenance/status", {{}}).get("leader")
if {take} and leader() != own:
    nodes[leader()].client().ask("maintenance/transfer-leadership", {{"targetID": own}})
end = time.monotonic() + 30
while {await_move} and leader() in (own, None) and time.monotonic() < end:
    time.sleep(0.05)
print(leader() == own)
END"""


def primary_of(operator: Operator) -> int:
    found = re.search(r"^postgres-(\d) .*ok, primary", operator.wait_until_healthy(), re.MULTILINE)
    assert found, "no primary"
    return int(found[1]) - 1


def arrange(host: Host, kind: str) -> None:
    if kind == "leader":
        host.succeeds(f"kill -STOP {GUARD}")
    leads = host.succeeds(ASK_ETCD.format(take=kind != "follower", await_move=kind != "leader")).strip()
    assert leads == str(kind == "leader"), f"{kind}: {host.name} leads etcd: {leads}"


def await_answers(probes: list[Probe], since: float) -> None:
    def are_served() -> bool:
        return all(sum(begin > since for begin, _ in probe.served) >= 8 for probe in probes)

    until(are_served, SERVED_SECONDS, "answers of every kind", every=0.25)


def lose_once(operator: Operator, kind: str) -> float:
    number = primary_of(operator)
    host = operator.hosts[number]
    others = [other for other in range(len(operator.hosts)) if other != number]
    probes = [Probe(operator, other, request) for other in others for request in (*HTTP_PROBES, *REDIS_PROBES)]
    pauses: dict[str, float] = {}
    try:
        with operator.network.entered():
            for probe in probes:
                probe.start()
        await_answers(probes, time.monotonic())
        arrange(host, kind)
        begun = time.monotonic()
        host.kill()
        await_answers(probes, time.monotonic())
        for probe in probes:
            pauses[probe.kind] = max(pauses.get(probe.kind, 0), probe.longest_pause(begun))
    finally:
        for probe in probes:
            probe.stopping.set()
    print(
        f"{host.name}, {kind}: {', '.join(f'{name} {seconds:.1f} s' for name, seconds in pauses.items())}", flush=True
    )
    host.boot()
    operator.type_in(host, "armazem-cluster start")
    return max(pauses.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    text = "; ".join(f"{name}: {meaning}" for name, meaning in ROUNDS.items())
    parser.add_argument("--rounds", nargs="+", choices=ROUNDS, metavar="KIND", help=text)
    rounds = parser.parse_args().rounds or ["follower", "former-leader", "follower", "former-leader", "follower"]
    if reason := why_not_here():
        sys.exit(f"not run: {reason}")
    with operator_at_work() as operator:
        operator.add_to_file(block("toml", "[settings]"))  # It has the Redis port.
        operator.prepare()
        operator.start_together()
        longest = max(lose_once(operator, kind) for kind in rounds)
    print(f"longest pause: {longest:.1f} s")
    sys.exit(longest > PAUSE_SECONDS_MAX)


if __name__ == "__main__":
    main()
