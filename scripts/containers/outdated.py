"""Finds the containers that run with another configuration than this release would write.

A start replaces the files under running containers, which do not read them again. So it first notes what differs. That
note holds for a container until its next start or reload.
"""

from __future__ import annotations

import json
import shlex
import tempfile
from dataclasses import replace
from pathlib import Path

from cluster import configuration, redundancy
from cluster.configuration import Differences
from cluster.password_change import PasswordChange
from cluster.rabbitmq import RabbitMQ
from cluster.settings import write_private
from cluster.status import of_operators_files, of_passwords
from containers import compose, render
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, Deployment

NOTES = "outdated.json"
DEFINITION = "compose.yaml"
# A start replaces the first, workers before APIs, and reloads the second. The servers wait for a stop.
PROCESSES, PROXIES = ("worker", "api"), ("haproxy", "nginx")
# Running APIs and guards load the first two by themselves. So they differ only until a start has written them.
RELOADED = (render.KEYS, render.SETTINGS_FILE)
# These are for the steps of a start.
NOT_COMPARED = ("peers", "roles.sql", "user")


class Draft(Deployment):
    """It has the choices and the passwords of a deployment, but its files go to another folder."""

    def __init__(self, deployment: Deployment, folder: Path, change: PasswordChange | None) -> None:
        super().__init__(folder, deployment.choices)
        self.deployment, self.change = deployment, change

    def stored_secret(self, name: str) -> str:
        return str(self.deployment.stored_secret(name))

    def password_change(self) -> PasswordChange | None:
        return self.change


def of_files(deployment: Deployment) -> Differences:
    """Compares the files on disk, for each service. An unfinished change of the passwords needs no stop."""
    change = deployment.password_change()
    files = compared_files(deployment, change)
    if change is None or change.step == change.completed:
        return files
    before = compared_files(deployment, replace(change, step=change.completed))
    return {name: [file for file in what if name in PROCESSES or file in before[name]] for name, what in files.items()}


def compared_files(deployment: Deployment, change: PasswordChange | None) -> Differences:
    with tempfile.TemporaryDirectory() as folder:
        draft = Draft(deployment, Path(folder), change)
        render.render(draft)

        def wanted(service: str) -> dict[Path, str]:
            return {
                deployment.data / file.relative_to(folder): file.read_text("utf-8", "surrogateescape")
                for place in (draft.data / "config" / service, draft.data / service)
                for file in sorted(place.rglob("*"))
                if file.is_file() and file.name not in NOT_COMPARED
            }

        return {name: configuration.differing(wanted(name), RabbitMQ.incidental) for name in deployment.services()}


def run_of(container: Container) -> str:
    return f"{container['service']} {container['started']}"


def of_runs(deployment: Deployment, containers: list[Container], files: Differences) -> Differences:
    notes = deployment.data / NOTES
    noted = json.loads(notes.read_text()) if notes.exists() else {}
    return {
        run_of(one): sorted({*files.get(one["service"], []), *noted.get(run_of(one), [])})
        for one in containers
        if one["state"] in ("running", "paused") and one["service"] not in ONE_SHOTS
    }


def note(deployment: Deployment, containers: list[Container]) -> None:
    """Call it before the files are written."""
    if containers:
        files = {name: [file for file in what if file not in RELOADED] for name, what in of_files(deployment).items()}
        runs = of_runs(deployment, containers, files)
        write_private(deployment.data / NOTES, json.dumps(runs))


def amend(deployment: Deployment, runs: Differences) -> None:
    """Replaces the notes of these runs."""
    notes = deployment.data / NOTES
    write_private(notes, json.dumps((json.loads(notes.read_text()) if notes.exists() else {}) | runs))


def differences(deployment: Deployment, containers: list[Container]) -> Differences:
    """Returns what is outdated in each run: its files, its definition, and for APIs and workers the image."""
    runs, variables = of_runs(deployment, containers, of_files(deployment)), deployment.variables()
    definitions, image = compose.Compose(variables).definitions(), compose.image_id(variables["ARMAZEM_IMAGE"])
    for one in containers:
        if (what := runs.get(run_of(one))) is not None:
            what += [DEFINITION] * (one["definition"] != definitions.get(one["service"]))
            what += ["image"] * (one["service"] in PROCESSES and one["image"] != image)
    return runs


def risks(deployment: Deployment, containers: list[Container]) -> list[redundancy.Risk]:
    options = f"--docker --data {shlex.quote(str(deployment.data))}"
    start = f"Run ./start.sh {options}"
    found: Differences = {}

    def compare() -> Differences:
        runs = sorted(differences(deployment, containers).items())
        found.update({run.partition(" ")[0]: what for run, what in runs if what})
        return found

    of_containers = redundancy.of_configuration(compare, start)
    if not all(name in PROCESSES or (name in PROXIES and DEFINITION not in what) for name, what in found.items()):
        of_containers = redundancy.of_configuration(lambda: found, f"Run ./stop.sh {options} and ./start.sh {options}")
    of_containers += of_passwords(deployment, f"{start} --new-passwords")
    return of_containers + of_operators_files(deployment.choices, deployment.front, start)
