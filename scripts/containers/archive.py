"""The archive of the system in containers. Its reader runs in the image of PostgreSQL."""

from __future__ import annotations

import os
from dataclasses import asdict
from pathlib import Path
from typing import Any

from cluster.archive import options, state, tool
from containers import render, tools
from containers.compose import Compose
from containers.layout import PATRONI, Deployment
from containers.store import Store


class Tool(tool.Tool):
    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment.data, options.place_of(deployment.choices.values))
        self.deployment = deployment

    def owner(self) -> tuple[int, int]:
        return self.deployment.user()

    def command(self) -> tuple[list[str], dict[str, str], dict[str, Any]]:
        render.write_guard(self.scratch)
        render.write_passwd(self.deployment, self.scratch)
        if os.geteuid() == 0:
            for path in self.scratch.rglob("*"):
                os.chown(path, *self.owner(), follow_symlinks=False)
        extras = ["--tmpfs=/tmp:mode=1777", f"--volume={self.scratch}:/work", "--workdir=/work"]
        if not self.place.bucket:
            if not Path(self.place.path).is_dir():  # Docker would create it.
                raise self.refusal("it is no directory")
            extras.append(f"--volume={self.place.path}:{render.ARCHIVE_MOUNT}")
        command = tools.command(
            self.deployment,
            "PATRONI_IMAGE",
            network="bridge" if self.place.bucket else "none",
            mounts={self.scratch / "passwd": "/etc/passwd"},
            prelude='exec "$@"; ',
            extras=extras,
        )
        place = asdict(render.archive_in_container(self.deployment))
        request = {"place": place, "scratch": "/work", "programs": "/usr/local/lib/postgresql", "user": ""}
        return [*command, "python3", "-B", "-m", "guard.archive"], dict(os.environ), request


def running_store(deployment: Deployment) -> Store | None:
    containers = Compose(deployment.variables()).containers()
    runs = any(one["service"] in PATRONI and one["state"] == "running" for one in containers)
    return Store(deployment) if runs else None


def send_last_writes(deployment: Deployment) -> None:
    if options.is_set(deployment.choices.values) and (store := running_store(deployment)):
        composer = Compose(deployment.variables())
        for service in "api", "worker":
            composer.run("stop", service, quiet=True, check=False)
        if not state.catch_up(store):
            print(state.UNSENT)
