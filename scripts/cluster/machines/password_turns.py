"""Several machines change their passwords by taking each step in the order of their numbers.

No machine commands another one. Each reports how far it is, and acts when the lower numbers have completed its next
step and the higher ones its last. So only one API restarts at a time, and no login ends while a machine uses it.
"""

from __future__ import annotations

import hashlib
from typing import NamedTuple

from cluster.machines.hosts import Host
from cluster.machines.peers import FACTS_SECONDS, ask
from cluster.machines.settings import MachineSettings
from cluster.password_change import ACCEPTING, FINISHED, PasswordChange
from cluster.redundancy import Risk


class Turn(NamedTuple):
    change: PasswordChange
    changes_users: bool  # The first machine that has not finished does that for all.


def digest(settings: MachineSettings) -> str:
    """Every bundle has this password. It is random, so the digest does not reveal it."""
    return hashlib.sha256(settings.stored_secret("postgres-armazem").encode()).hexdigest()[:16]


def steps_of(settings: MachineSettings) -> int:
    change = settings.password_change()
    return change.completed if change else FINISHED


def steps_of_others(settings: MachineSettings) -> dict[Host, int]:
    """A machine that does not answer, or has other passwords in its bundle, counts as -1."""
    facts = {host: ask(host, "/facts", FACTS_SECONDS) or {} for host in settings.others}
    return {host: of["password_steps"] if of.get("passwords") == digest(settings) else -1 for host, of in facts.items()}


def awaited(settings: MachineSettings, change: PasswordChange, others: dict[Host, int]) -> list[Host]:
    if change.step > change.completed:  # An interrupted step had its turn.
        return []
    return [host for host, steps in others.items() if steps < change.completed + (host.number < settings.host.number)]


def turn_of(settings: MachineSettings) -> Turn | None:
    if (change := settings.password_change()) is None or awaited(settings, change, others := steps_of_others(settings)):
        return None
    is_first = all(steps == FINISHED for host, steps in others.items() if host.number < settings.host.number)
    return Turn(change, is_first and settings.host.has_servers)


def risks(settings: MachineSettings) -> list[Risk]:
    if (change := settings.password_change()) is None:
        return []
    missing = " and ".join(host.name for host, steps in steps_of_others(settings).items() if steps < 0)
    remedy = f"Start the same bundles on {missing}" if missing else "It continues; logs/service.log shows each step"
    cause = f"their change has done {change.completed} of {FINISHED} steps"
    return [Risk("degraded", f"passwords of {settings.host.name}", cause, remedy)]


def require_fit_for_new(settings: MachineSettings) -> None:
    """Until a client uses the passwords of an unfinished change, others can still take their place."""
    facts = {host: ask(host, "/facts", FACTS_SECONDS) for host in settings.bundle.hosts}
    if facts[settings.host] and "passwords" not in facts[settings.host]:
        raise ValueError("this machine's service is of an earlier release; first run armazem-cluster stop.")
    own = settings.password_change()
    others = (of.get("password_steps", 0) for of in facts.values() if of and of.get("passwords") != digest(settings))
    if (own and own.step > ACCEPTING) or any(ACCEPTING < steps < FINISHED for steps in others):
        raise ValueError("an earlier change of the passwords is unfinished; start this bundle when the status is ok.")
