"""Single servers as an operator has them, without the rest of a cluster. All listen on loopback."""

import contextlib
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from support.client import Client
from support.scratch import scratch_directory
from support.server import Server
from support.wait import until

# After these, an earlier snapshot counts as old.
MANY_TRANSACTIONS = "DO $$ BEGIN FOR i IN 1..11000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$"


class Database:
    """One PostgreSQL. The user of `url` owns the database and has no other rights."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._server = cluster.components["postgres"]
        self.url: str = cluster.tiers["sql"].url()

    def sql(self, text: str) -> str:
        """As a superuser."""
        return str(self._server.sql(text, database="armazem")).strip()

    def clear(self) -> None:
        self.sql("ALTER DATABASE armazem RESET ALL")
        self.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public AUTHORIZATION armazem")

    def damage_value(self, key: bytes) -> None:
        """The value grows, so that PostgreSQL moves it to a block of its own. No other may be that large."""
        self.sql(f"UPDATE armazem_records SET value = '\\x{os.urandom(3000).hex()}' WHERE key = '\\x{key.hex()}'")
        file = self.sql("SELECT pg_relation_filepath(reltoastrelid) FROM pg_class WHERE relname = 'armazem_records'")
        self._cluster.stop("postgres")
        with (self._server.database / file).open("r+b") as blocks:
            blocks.write(b"\xff" * 64)
        self._cluster.start("postgres")

    def restart_as_standby(self) -> None:
        self._cluster.stop("postgres")
        (self._server.database / "standby.signal").touch()
        self._server.launch()
        self._server.wait(self._server.answers)

    def promote(self) -> None:
        assert self.sql("SELECT pg_promote()") == "t"


@contextlib.contextmanager
def own_database() -> Iterator[Database]:
    with scratch_directory() as folder:
        cluster = Cluster.make(folder / "data", free_ports=True, sql="single")
        try:
            cluster.start("sql")
            yield Database(cluster)
        finally:
            cluster.stop()


def _accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def listening(command: Sequence[str], port: int, folder: Path) -> Iterator[None]:
    """Runs a server, and kills it at the end."""
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL) as process:
        try:
            until(lambda: _accepts(port), 30, f"{command[0]} to listen")
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def pgbouncer(database: Database, mode: str, pool_size: int) -> Iterator[str]:
    """Yields the database's URL through the pooler, which takes turns among its sessions."""
    program = shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin")
    if program is None:
        pytest.skip("pgbouncer is not installed (Debian package pgbouncer)")
    target, port = urlsplit(database.url), pick_base()
    with scratch_directory() as folder:
        (folder / "users").write_text(f'"{target.username}" "{target.password}"\n')
        (folder / "pgbouncer.ini").write_text(
            f"[databases]\narmazem = host=127.0.0.1 port={target.port}\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            f"auth_type = scram-sha-256\nauth_file = {folder / 'users'}\n"
            f"pool_mode = {mode}\ndefault_pool_size = {pool_size}\nserver_round_robin = 1\nserver_login_retry = 1\n"
            "log_connections = 0\nlog_disconnections = 0\n"
        )
        for file in folder.iterdir():
            file.chmod(0o644)
        as_user = ["--user", "postgres"] if os.geteuid() == 0 else []  # It refuses to run as root.
        with listening([program, *as_user, str(folder / "pgbouncer.ini")], port, folder):
            yield database.url.replace(f":{target.port}/", f":{port}/")


def await_health(server: Server, tier: str, status: str, detail: str = "") -> None:
    """Until the tier's check has this status, and a detail that contains this text."""
    with contextlib.closing(Client(server.address)) as client:

        def is_so() -> bool:
            checks = client.request("GET", "/health/ready?verbose").json()["checks"]
            [check] = [check for check in checks if check["name"] == tier]
            print(check)
            return bool(check["status"] == status and detail in check["detail"])

        until(is_so, 30, f"the {tier} to be {status} ({detail})", every=0.1)
