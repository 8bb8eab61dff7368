"""Finds the containers that run with another configuration than this release would write.

A start replaces the files under running containers, which do not read them again. So it first notes what differs. That
note holds for a container until its next start.
"""

from __future__ import annotations

import json
import shlex
import tempfile
from pathlib import Path

from cluster import configuration, redundancy
from cluster.configuration import Differences
from cluster.rabbitmq import RabbitMQ
from cluster.settings import write_private
from containers import render
from containers.compose import Compose
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, Deployment

NOTES = "outdated.json"
# Running APIs load new keys, and guards the settings of the archive.
# The others are for the steps of a start.
NOT_COMPARED = (render.KEYS, render.SETTINGS_FILE, "peers", "roles.sql")


class Draft(Deployment):
    """It has the choices and the passwords of a deployment, but its files go to another folder."""

    def __init__(self, deployment: Deployment, folder: Path) -> None:
        super().__init__(folder, deployment.choices)
        self.deployment = deployment

    def secret(self, name: str) -> str:
        return str(self.deployment.secret(name))


def of_files(deployment: Deployment) -> Differences:
    """Compares the files on disk, for each service."""
    with tempfile.TemporaryDirectory() as folder:
        draft = Draft(deployment, Path(folder))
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
        runs = of_runs(deployment, containers, of_files(deployment))
        write_private(deployment.data / NOTES, json.dumps(runs))


def risks(deployment: Deployment, containers: list[Container]) -> list[redundancy.Risk]:
    def compare() -> Differences:
        runs = of_runs(deployment, containers, of_files(deployment))
        definitions = Compose(deployment.variables()).definitions()
        for one in containers:
            if run_of(one) in runs and one["definition"] != definitions.get(one["service"]):
                runs[run_of(one)].append("compose.yaml")
        return {run.partition(" ")[0]: what for run, what in sorted(runs.items()) if what}

    options = f"--docker --data {shlex.quote(str(deployment.data))}"
    return redundancy.of_configuration(compare, f"Run ./stop.sh {options} and ./start.sh {options}")
