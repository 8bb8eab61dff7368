"""What a cluster on this machine's ports needs for the checks of `armazem doctor --redundancy`."""

from __future__ import annotations

from collections.abc import Callable

from cluster import patroni, rabbitmq, redundancy
from cluster.component import base_environment
from cluster.ports import LOOPBACK
from cluster.redundancy import Risk
from cluster.settings import Settings

# As in definitions.json.in: it has the password of the user armazem, and no permission in any virtual host.
MONITOR = "armazem-monitor"


def failover_settings(settings: Settings) -> dict[str, str]:
    """As arguments for `write_config`."""

    def nodes(name: str, port: str, count: int) -> str:
        numbers = range(1, count + 1)
        return ",".join(f"{name}-{number}=http://{LOOPBACK}:{settings.ports.of(port, number)}" for number in numbers)

    values = {
        "queue_management": nodes("rabbitmq", "rabbitmq-management", rabbitmq.NODES),
        "queue_management_user": settings.account(MONITOR),
    }
    if settings.choices.sql == "patroni":
        values["patroni"] = nodes("postgres", "patroni", patroni.NODES)
        values["etcd"] = nodes("etcd", "etcd", patroni.NODES)
    return values


def ask_doctor(program: Callable[[], str], settings: Settings, store_url: str) -> list[Risk]:
    """The passwords go into the environment, which other users cannot read."""
    try:
        armazem = [program()]
    except OSError as error:
        return [redundancy.unanswered(str(error))]
    values = {"store": store_url, "queue": rabbitmq.url(settings), **failover_settings(settings)}
    environment = base_environment() | {f"ARMAZEM_{name.upper()}": value for name, value in values.items()}
    return redundancy.ask_doctor(armazem, environment=environment, single_store=settings.choices.sql == "single")
