"""The last lines of every status: whether the cluster survives the loss of one more node.

The checks are those of `armazem doctor --redundancy`. This module runs them, and adds what only a supervisor knows:
which of its own processes are missing.
"""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from cluster import configuration
from cluster.waiting import SCALE

DOCTOR = ("doctor", "--redundancy", "--json", "--timeout", f"{5 * SCALE}s")
DOCTOR_SECONDS = 90 * SCALE  # The doctor gives up after 12 timeouts.
# Standbys and the members of queues may need a moment longer than the start that has launched them.
SETTLE_SECONDS = 10 * SCALE
# As `armazem doctor` with only warnings. 1 stays the code for a component that is not healthy.
EXIT_AT_RISK = 3
# So many components of a kind must be healthy for one of them to be spare.
HEALTHY_MIN = {"api": 2, "worker": 2, "cockroach": 3}


@dataclass(frozen=True)
class Risk:
    state: str  # It is "degraded", "unknown", or "note" if the loss is still survived.
    subject: str
    cause: str
    remedy: str
    # It follows from how the cluster was set up, as with a single PostgreSQL. It is shown, but is no failure.
    is_by_design: bool = False

    def __str__(self) -> str:
        return f"{self.state}: {self.subject}: {self.cause}." + f" {self.remedy}." * bool(self.remedy)


def unanswered(reason: str) -> Risk:
    return Risk("unknown", "doctor", f"it gave no answer: {reason}", "Remove this cause, and ask again")


def of_finding(finding: Mapping[str, str], single_store: bool) -> Risk:
    status, tier = finding["status"], finding["tier"]
    if single_store and (status, tier) == ("note", "store"):
        remedy = "Back it up, or restore a backup into a cluster with Patroni"
        return Risk("degraded", tier, "it is a single server, as chosen at the first start", remedy, is_by_design=True)
    state = "degraded" if status == "warning" else "unknown"
    return Risk(state, tier, finding["found"], finding["advice"], is_by_design=status == "note")


def ask_doctor(
    armazem: Sequence[str], *options: str, environment: Mapping[str, str] | None = None, single_store: bool = False
) -> list[Risk]:
    """`armazem` runs the program, for example ["docker", "exec", NAME, "armazem"]. `options` or `environment` give it
    the settings of an API. The list is empty only if every check has passed."""
    try:
        done = subprocess.run(
            [*armazem, *DOCTOR, *options],
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=DOCTOR_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return [unanswered(f"it did not end within {DOCTOR_SECONDS} s")]
    except OSError as error:
        return [unanswered(str(error))]
    try:
        findings = [json.loads(line) for line in done.stdout.splitlines()]
        risks = [of_finding(finding, single_store) for finding in findings if finding["status"] != "ok"]
    except (ValueError, KeyError, TypeError):
        return [unanswered("its output cannot be read")]
    if not findings or (done.returncode != 0 and all(risk.is_by_design for risk in risks)):
        return [unanswered(done.stderr.strip().partition("\n")[0] or f"exit code {done.returncode}")]
    return risks


def of_components(health: Mapping[str, bool]) -> list[Risk]:
    """`health` says for each component, such as "api-2", whether it is healthy."""
    risks = []
    for kind, needed in HEALTHY_MIN.items():
        names = [name for name in health if name.rpartition("-")[0] == kind]
        missing = [name for name in names if not health[name]]
        if missing and len(names) - len(missing) < needed:
            cause = f"{len(names) - len(missing)} of {len(names)} are healthy, so none is spare"
            risks.append(Risk("degraded", kind, cause, f"Start {', '.join(missing)}"))
    return risks


def of_configuration(
    compare: Callable[[], configuration.Differences], remedy: str, subject: str = "configuration"
) -> list[Risk]:
    try:
        differences = compare()
    except (OSError, RuntimeError, ValueError, subprocess.TimeoutExpired) as error:
        return [Risk("unknown", subject, f"it cannot be compared: {error}", "Remove this cause, and ask again")]
    cause = f"it is outdated in {configuration.describe(differences)}"
    return [Risk("degraded", subject, cause, remedy)] if differences else []


def is_failure(risks: Sequence[Risk]) -> bool:
    return not all(risk.is_by_design for risk in risks)


def report(ask: Callable[[], list[Risk]], health: Mapping[str, bool], outdated: Sequence[Risk] = ()) -> int:
    """Prints the verdict, and returns the exit code of the whole status. `ask` calls `ask_doctor`."""
    all_healthy = all(health.values())
    end = time.monotonic() + SETTLE_SECONDS
    risks = ask()
    while all_healthy and is_failure(risks) and time.monotonic() < end:
        time.sleep(1)
        risks = ask()
    risks = sorted([*risks, *outdated, *of_components(health)], key=lambda risk: risk.state)
    for risk in risks:
        print(risk)
    if all(risk.state == "note" for risk in risks):
        print("ok: store and queue survive the loss of one more node")
    if not all_healthy:
        return 1
    return EXIT_AT_RISK if is_failure(risks) else 0
