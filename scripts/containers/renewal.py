"""Gives a running system its changed settings and a new image, one container at a time."""

from __future__ import annotations

import os
from pathlib import Path

from cluster import operator_settings
from cluster.waiting import until
from containers import outdated, tools
from containers.compose import Compose, Unusable, docker
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, Deployment
from containers.starting import bring_up

RELOAD_SECONDS = 60
# Each command checks the configuration, and has Docker's init pass a signal on. After `docker kill --signal`, the
# engine would not start the container again.
RELOAD = {
    "haproxy": "haproxy -q -c -f /etc/armazem/haproxy.cfg && kill -USR2 1",
    "nginx": "nginx -q -t -e stderr -c /etc/armazem/nginx.conf && kill -HUP 1",
}


def is_running(containers: list[Container]) -> bool:
    return any(one["state"] in ("running", "restarting", "paused") for one in containers)


def check_settings(deployment: Deployment) -> None:
    """The program judges them before any container gets them. It reads the operator's files as the operator."""
    values = deployment.choices.values
    files = {Path(values[name]): values[name] for name in ("keys", operator_settings.PASSWORD_FILE) if name in values}
    extras = [f"--user={os.geteuid()}:{os.getegid()}", "--cap-add=DAC_OVERRIDE"]
    extras += [f"--env={name}" for name in operator_settings.variables_of(values)]
    runner = tools.command(deployment, "ARMAZEM_IMAGE", connects=False, mounts=files, extras=extras)
    if complaint := operator_settings.complaint_of_program("armazem", values, runner):
        raise Unusable(complaint)


def remove_ended(composer: Compose) -> None:
    """Compose then makes them from the present definitions and images. Others keep their logs."""
    containers = composer.containers()
    if not containers:
        return
    definitions = composer.definitions() if is_running(containers) else {}
    for one in containers:
        is_current = one["service"] not in ONE_SHOTS and one["definition"] == definitions.get(one["service"])
        if one["state"] not in ("running", "paused") and not is_current:
            docker("rm", "--force", one["id"])


def apply(deployment: Deployment, composer: Compose) -> None:
    """All containers are healthy. The notes of `outdated` say what is left, so a second call finishes the work."""
    containers = [one for one in composer.containers() if one["state"] == "running"]
    runs = outdated.differences(deployment, containers)
    processes = [one for service in outdated.PROCESSES for one in containers if one["service"] == service]
    for proxy in (one for one in containers if one["service"] in outdated.PROXIES):
        if (what := runs[outdated.run_of(proxy)]) and outdated.DEFINITION not in what:
            if proxy["service"] == "haproxy":  # Its old worker checks no servers, so all connections must leave it.
                leaving = {outdated.run_of(one): ["connections to an earlier HAProxy"] for one in processes}
                outdated.amend(deployment, leaving)
                runs |= {run: runs[run] + what for run, what in leaving.items()}
            reload(proxy)
            outdated.amend(deployment, {outdated.run_of(proxy): []})
    replaced = [one for one in processes if runs[outdated.run_of(one)]]
    for one in replaced:
        replace(deployment, composer, one)
    if any("image" in runs[outdated.run_of(one)] for one in replaced):
        # The cache begins anew, so that no entry of the previous program is trusted.
        composer.run("run", "--rm", "--no-deps", "-T", "migrate", quiet=True)


def reload(proxy: Container) -> None:
    def pids() -> set[str]:
        lines = docker("top", proxy["id"], "-eo", "pid,comm").splitlines()
        return {line.split()[0] for line in lines if line.split()[1] == proxy["service"]}

    print(f"  reloading {proxy['service']} …", flush=True)
    before = pids()
    docker("exec", proxy["id"], "sh", "-c", RELOAD[proxy["service"]])
    until(lambda: pids() - before, RELOAD_SECONDS, f"{proxy['service']} to load its configuration", every=0.5)


def replace(deployment: Deployment, composer: Compose, old: Container) -> None:
    """The new container is healthy before the old one stops, so this also works for a single API."""
    service = old["service"]
    count = {"api": deployment.choices.apis, "worker": deployment.choices.workers}[service] + 1
    print(f"  replacing {old['name']} …", flush=True)
    parts = [f"{service}-{at + 1}" for at in range(count)]
    bring_up(deployment, composer, parts, ["--no-deps", "--scale", f"{service}={count}", service])
    docker("stop", old["id"])
    docker("rm", old["id"])
