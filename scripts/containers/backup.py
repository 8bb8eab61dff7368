"""./start.sh --docker --backup and --restore. The steps and checks are those of cluster/backup.py."""

from __future__ import annotations

import base64
import contextlib
import fcntl
import http.client
import json
import os
import subprocess
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from cluster import backup, dumps
from cluster.archive import restoring
from cluster.archive.tool import PastState
from cluster.armazem import write_config
from cluster.ports import LOOPBACK
from cluster.waiting import TimedOut, until_well
from containers import render, tools
from containers.compose import Compose
from containers.layout import PATRONI, REDIS, Deployment
from first_start.state import FirstStart

STATUS_COMMAND = "./start.sh --docker --status"
SQL_SECONDS = 120
say = partial(print, flush=True)


class Store:
    """A dumps.Server. It reaches `host`, or the primary through HAProxy, with the programs of the store's image."""

    def __init__(self, deployment: Deployment, host: str = "") -> None:
        self.deployment = deployment
        self.host = host or render.balancer(deployment)
        self.image = f"{deployment.choices.store.upper()}_IMAGE"

    def logged_in(self, user: str) -> list[str]:
        """The password comes from a file, so that Docker does not show it."""
        login = f"export PGHOST={self.host} PGUSER={user} PGCONNECT_TIMEOUT=10 PGPASSWORD=$(cat /run/password); "
        mounts = {self.deployment.data / "secrets" / f"postgres-{user}": "/run/password"}
        return tools.command(self.deployment, self.image, mounts=mounts, prelude=login)

    def client(self, name: str, logs_in: bool) -> tuple[list[str], dict[str, str]]:
        command = self.logged_in("armazem") if logs_in else tools.command(self.deployment, self.image, connects=False)
        return [*command, name], dict(os.environ)

    def psql(self, database: str = "postgres") -> tuple[list[str], dict[str, str]]:
        return [*self.logged_in("operator"), "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-d", database], dict(os.environ)

    def sql(self, text: str, database: str = "postgres") -> str:
        command, _ = self.psql(database)
        done = subprocess.run(command, input=text, text=True, capture_output=True, timeout=SQL_SECONDS, check=False)
        if done.returncode:
            raise RuntimeError(f"psql: {done.stderr.strip()}")
        return done.stdout

    def wait_for_primary(self) -> Store:
        def problem() -> str | None:
            try:
                self.sql("SELECT 1")
            except RuntimeError as error:
                return str(error).partition("\n")[0]
            return None

        try:
            until_well(problem, backup.PRIMARY_SECONDS, every=1)
        except TimedOut as late:
            raise RuntimeError(f"no primary of PostgreSQL answers: {late}; see {STATUS_COMMAND}.") from None
        return self


def nodes_of(deployment: Deployment) -> dict[str, Store]:
    return {name: Store(deployment, deployment.address(161 + at)) for at, name in enumerate(PATRONI)}


def require_postgres(deployment: Deployment) -> None:
    if deployment.choices.store == "cockroach":
        for_new = "--restore needs PostgreSQL; leave out --store cockroach."
        raise ValueError(for_new if deployment.is_new() else backup.ONLY_POSTGRES)


def ask_broker(deployment: Deployment, method: str, path: str, body: object = None) -> Any:
    """A backup.AskBroker. It asks at the published port of RabbitMQ's console."""
    login = base64.b64encode(f"operator:{deployment.secret('rabbitmq-operator')}".encode()).decode()
    connection = http.client.HTTPConnection(LOOPBACK, deployment.choices.rabbitmq_console, timeout=10)
    with contextlib.closing(connection):
        text = None if body is None else json.dumps(body)
        connection.request(method, f"/api{path}", text, {"Authorization": f"Basic {login}"})
        response = connection.getresponse()
        if response.status >= 300:
            raise OSError(f"management API: {response.status}")
        return json.loads(response.read() or "null")


def queued(deployment: Deployment) -> dict[str, int] | None:
    return backup.counts_of(partial(ask_broker, deployment))


def back_up(deployment: Deployment, file: Path) -> None:
    require_postgres(deployment)
    dumps.require_new(file)
    running = {one["service"] for one in Compose(deployment.variables()).containers() if one["state"] == "running"}
    if not running & {"postgres", *PATRONI}:
        raise RuntimeError("PostgreSQL is not running; start the system first.")
    store = Store(deployment)
    store.wait_for_primary()
    if "api" not in running:
        if "worker" not in running:
            raise RuntimeError(f"{backup.NO_WORKER}; start the system first.")
        backup.wait_for_empty_queue(partial(queued, deployment), say, STATUS_COMMAND)
    backup.write_backup(partial(queued, deployment), store.wait_for_primary, nodes_of(deployment), file, say)


def migration_of(deployment: Deployment) -> backup.Migration:
    config = deployment.directory("config") / "restore.toml"
    write_config(config, store=render.store_url(deployment, backup.STAGING))
    os.chown(config, *deployment.user(), follow_symlinks=False)
    command = tools.command(deployment, "ARMAZEM_IMAGE", mounts={config: "/run/armazem.toml"})
    return [*command, "armazem", "migrate", "--config", "/run/armazem.toml"], dict(os.environ)


@contextlib.contextmanager
def only_restore(deployment: Deployment) -> Iterator[None]:
    """A second restore would empty the staging database that the first one has checked."""
    with open(deployment.data / "restore.lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise RuntimeError(f"another restore of {deployment.data} is under way; wait for its end.") from None
        yield


def restore(deployment: Deployment, composer: Compose, file: Path, past: PastState | None = None) -> None:
    """The caller has checked the file and started the store and HAProxy. It starts the whole system afterwards."""
    store, first = Store(deployment), FirstStart(deployment.data)
    with only_restore(deployment):
        store.wait_for_primary()
        if not restoring.confirm(store, file, past):
            return
        say(f"Loading {past or file} into a second database …")
        backup.fill_staging(store, migration_of(deployment), file, past)
        say("It is whole. Stopping the APIs, the workers and the cache …")
        stop_apis = partial(composer.run, "stop", "api", quiet=True)
        start_workers = partial(composer.run, "up", "-d", "--no-recreate", "worker", quiet=True)
        stop_workers = partial(composer.run, "stop", "worker", quiet=True)
        ask = partial(ask_broker, deployment)
        with backup.without_processes(ask, start_workers, stop_workers, say, past, stop_apis):
            composer.run("stop", *REDIS, quiet=True)  # It keeps nothing on disk, and returns empty.
            if first.needs_check():
                first.stores_writes()
            backup.swap_in(store, say, past)
