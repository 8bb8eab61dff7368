"""PostgreSQL in containers, for the scripts on the host."""

from __future__ import annotations

import os
import subprocess

from cluster import backup
from cluster.waiting import TimedOut, until_well
from containers import render, tools
from containers.layout import PATRONI, Deployment

STATUS_COMMAND = "./start.sh --docker --status"
SQL_SECONDS = 120


class Store:
    """A dumps.Server. It reaches `host`, or the primary through HAProxy, with the programs of the store's image."""

    def __init__(self, deployment: Deployment, host: str = "") -> None:
        self.deployment = deployment
        self.host = host or render.balancer(deployment)
        self.image = f"{deployment.choices.store.upper()}_IMAGE"

    def logged_in(self, user: str) -> list[str]:
        """The password comes from a file, so that Docker does not show it."""
        account = self.deployment.account(user)
        login = f"export PGHOST={self.host} PGUSER={account} PGCONNECT_TIMEOUT=10 PGPASSWORD=$(cat /run/password); "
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
