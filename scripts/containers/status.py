"""./start.sh --docker --status: the health of each container, and whether the next failure is survived."""

from __future__ import annotations

from functools import partial

from cluster import checksums, redundancy, spare_standby
from cluster.archive import state as archive_state
from cluster.backup import dead_letter_risks
from cluster.status import print_conditions
from containers import backup, outdated, tools
from containers.compose import Compose
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, Deployment


def ask_doctor(deployment: Deployment) -> list[redundancy.Risk]:
    """With the settings of the APIs, but in its own container, because no API may be running."""
    mounts = {deployment.data / "config/api": "/etc/armazem", deployment.data / "cockroach/ca": "/etc/cockroach"}
    armazem = [*tools.command(deployment, "ARMAZEM_IMAGE", mounts=mounts), "armazem"]
    single = deployment.choices.store == "postgres"
    return redundancy.ask_doctor(armazem, "--config", "/etc/armazem/armazem.toml", single_store=single)


def problem_of(container: Container | None) -> str | None:
    if container is None:
        return "no container"
    if container["state"] != "running":
        return f"{container['state']}; see docker logs {container['name']}"
    if container["health"] not in ("healthy", None):
        return f"{container['health']}; see docker logs {container['name']}"
    return None


def problems_of(deployment: Deployment, containers: list[Container]) -> dict[str, str | None]:
    """For each part that should be running. The containers of a scaled service are numbered."""
    scaled = {"api": deployment.choices.apis, "worker": deployment.choices.workers}
    problems = {}
    for service in deployment.services():
        if service in ONE_SHOTS:
            continue
        found = sorted((one for one in containers if one["service"] == service), key=lambda one: one["name"])
        for at in range(max(len(found), scaled.get(service, 1))):
            name = f"{service}-{at + 1}" if service in scaled else service
            problems[name] = problem_of(found[at] if at < len(found) else None)
    return problems


def dead_letters(deployment: Deployment) -> list[redundancy.Risk]:
    return dead_letter_risks(partial(backup.ask_broker, deployment))


def print_status(deployment: Deployment) -> int:
    """Returns the exit code."""
    containers = Compose(deployment.variables()).containers()
    if not any(one["state"] == "running" for one in containers):
        print("no container is running; ./start.sh --docker starts them")
        return 1
    problems = problems_of(deployment, containers)
    print(f"{'component':<14} health")
    for name, problem in problems.items():
        print(f"{name:<14} {problem or 'ok'}")
    unwell = [name for name, problem in problems.items() if problem]
    names = f"; not: {', '.join(unwell)}" * bool(unwell)
    print(f"{len(problems) - len(unwell)} of {len(problems)} are healthy{names}", flush=True)
    print_conditions(deployment.choices.store)
    health = {name: not problem for name, problem in problems.items()}
    nodes = {name: node for name, node in backup.nodes_of(deployment).items() if health.get(name)}
    of_configuration = outdated.risks(deployment, containers)

    def risks() -> list[redundancy.Risk]:
        of_archive = archive_state.risks(nodes, deployment.choices.values)
        return ask_doctor(deployment) + spare_standby.risks(nodes) + checksums.risks(nodes) + of_archive

    return redundancy.report(risks, health, of_configuration + dead_letters(deployment))
