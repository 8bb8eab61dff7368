"""What a cluster on this machine's ports needs for the checks of `armazem doctor --redundancy`."""

from __future__ import annotations

import contextlib
import http.client
import subprocess
from collections.abc import Callable

from cluster import patroni, rabbitmq, redundancy
from cluster.component import base_environment
from cluster.ports import LOOPBACK
from cluster.redundancy import Risk
from cluster.settings import Settings

# As in definitions.json.in: it has the password of the user armazem, and no permission in any virtual host.
MONITOR = "armazem-monitor"
OLD_PROGRAM = Risk(
    "unknown", "doctor", "the installed program is older than these checks", "Upgrade it", is_by_design=True
)


def failover_settings(settings: Settings) -> dict[str, str]:
    """As arguments for `write_config`."""

    def nodes(name: str, port: str, count: int) -> str:
        numbers = range(1, count + 1)
        return ",".join(f"{name}-{number}=http://{LOOPBACK}:{settings.ports.of(port, number)}" for number in numbers)

    values = {
        "queue_management": nodes("rabbitmq", "rabbitmq-management", rabbitmq.NODES),
        "queue_management_user": MONITOR,
    }
    if settings.choices.sql == "patroni":
        values["patroni"] = nodes("postgres", "patroni", patroni.NODES)
        values["etcd"] = nodes("etcd", "etcd", patroni.NODES)
    return values


def ask_doctor(program: Callable[[], str], settings: Settings, store_url: str) -> list[Risk]:
    """The passwords go into the environment, which other users cannot read."""
    try:
        armazem = [program()]
        if redundancy.predates_checks(armazem):
            return [OLD_PROGRAM]
    except (OSError, subprocess.TimeoutExpired) as error:
        return [redundancy.unanswered(str(error))]
    values = {"store": store_url, "queue": rabbitmq.url(settings), **failover_settings(settings)}
    environment = base_environment() | {f"ARMAZEM_{name.upper()}": value for name, value in values.items()}
    return redundancy.ask_doctor(armazem, environment=environment, single_store=settings.choices.sql == "single")


def add_monitor(settings: Settings) -> None:
    """A broker imports this user at its start. Brokers that an earlier version has started run on without it.

    If no broker answers, the status names the missing user.
    """
    user = {"password_hash": rabbitmq.password_hash(settings.secret("rabbitmq-armazem")), "tags": "management"}
    for node in rabbitmq.RabbitMQTier(settings).nodes:
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            if all(one["name"] != MONITOR for one in node.api("GET", "/users")):
                node.api("PUT", f"/users/{MONITOR}", user)
            return
