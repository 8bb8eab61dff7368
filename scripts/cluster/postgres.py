"""One PostgreSQL server: the SQL store of --sql single. patroni.py has the store of three servers."""
import os
import shutil
import signal
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path

from cluster import data_versions, memory, redundancy, server_path, templates
from cluster.component import Component, ComponentFailed, Tier, base_environment, program
from cluster.password_change import TWIN_SUFFIX, Logins
from cluster.ports import LOOPBACK
from cluster.settings import write_private
from cluster.waiting import until

DATABASE = "armazem"
# A startup message of protocol 3.0 for HAProxy's role. A ready server asks for a password ('R'). A server that is
# starting or stopping answers 'E'.
STARTUP = struct.pack(">i", 196608) + b"user\0haproxy\0database\0armazem\0\0"


def candidates(name):
    places = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name), reverse=True)
    return [*server_path.candidates(name), *(str(place / name) for place in places), name]


def server_program(name):
    """For new data: that of CLUSTER_SERVER_PATH, or the newest."""
    return program(*candidates(name), package="postgresql")


def roles(logins: Logins) -> str:
    return templates.text("postgres/roles.sql.in", USER=logins.account("armazem"), PASSWORD=logins.secret("postgres-armazem"))


def disown_twins(sql: Callable[..., str]) -> None:
    """A twin has the rights of its user, but the user has none on what the twin has created. `sql` is the primary's."""
    if twins := sql(f"SELECT rolname FROM pg_roles WHERE rolname ~ '^(armazem|operator|replicator){TWIN_SUFFIX}$'").split():
        for database in sql("SELECT datname FROM pg_database WHERE datallowconn").splitlines():
            sql(f"REASSIGN OWNED BY {', '.join(twins)} TO armazem", database)


class Postgres(Component):
    user = "postgres"  # it refuses to run as root
    # SIGINT is the 'fast' shutdown, which ends sessions. SIGTERM would wait for every client.
    stop_signal = signal.SIGINT
    start_seconds = 90
    # Another size of the buffers is not worth a failover. It applies from the node's next start.
    incidental = r"(?m)^shared_buffers = .*"

    def __init__(self, settings, name="postgres"):
        super().__init__(settings, name)
        self.port = settings.ports.of("postgres", self.number or 1)
        self.database = self.home / "data"

    def listens(self):
        return {self.port: self.name}

    def program(self, name):
        """Of the version that wrote the data. A node without data needs the version of the others."""
        others = sorted(self.settings.data.glob("postgres-?/data")) if self.number else []
        for database in (self.database, *others):
            try:
                major = (database / "PG_VERSION").read_text().strip()
            except FileNotFoundError:
                continue
            if major:
                found = (shutil.which(each, path=base_environment()["PATH"]) for each in candidates("postgres"))
                return str(data_versions.postgres_folder(list(dict.fromkeys(filter(None, found))), major, database) / name)
        return server_program(name)

    def postgresql_conf(self, nodes_here):
        return templates.text("postgres/postgresql.conf.in", LISTEN=LOOPBACK, PORT=self.port,
                              SHARED_BUFFERS=memory.shared_buffers(memory.usable_bytes(), nodes_here))

    def files(self):
        return {self.database / "postgresql.conf": self.postgresql_conf(nodes_here=1),
                self.database / "pg_hba.conf": templates.text("postgres/pg_hba.conf.in", NETWORK=f"{LOOPBACK}/32")}

    def prepare(self):
        if not (self.database / "PG_VERSION").exists():
            self._initialise()
        super().prepare()
        self.unlock()

    def unlock(self):
        """After a kill -9, the lock file remains. PostgreSQL would trust it if the pid is in use again or not yet
        reaped. When the wait is over, no process of this database exists, so the file can be removed."""
        until(lambda: not self.backends(), 30, "PostgreSQL's dying processes to leave")
        (self.database / "postmaster.pid").unlink(missing_ok=True)

    def _initialise(self):
        """Works in another directory and moves it at the end, so an interrupted initdb does not look like a
        database."""
        fresh = self.home / "fresh"
        shutil.rmtree(fresh, ignore_errors=True)
        password = self.home / "password"
        write_private(password, self.settings.secret("postgres-operator"))
        self.give(self.home)
        with self.daemon.open_log() as log:
            done = subprocess.run(
                self.as_user([server_program("initdb"), "-D", str(fresh), "-U", "operator", "-E", "UTF8", "--locale=C",
                              "--data-checksums",
                              "--auth=scram-sha-256", f"--pwfile={password}", "--wal-segsize=2"]),  # see patroni.yml.in
                cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, timeout=300,
            )
        if done.returncode:
            raise ComponentFailed(self, f"initdb failed with exit code {done.returncode}")
        password.unlink()
        fresh.rename(self.database)

    def backends(self):
        """Pids of all PostgreSQL processes of this database. They work in its directory, and need a moment to notice
        that their postmaster was killed."""
        def is_ours(entry):
            try:
                return str((entry / "cwd").readlink()) == str(self.database.resolve()) and (entry / "comm").read_text() == "postgres\n"
            except OSError:
                return False
        return [int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit() and is_ours(entry)]

    def command(self):
        return [self.program("postgres"), "-D", str(self.database)]

    def answers(self):
        try:
            with socket.create_connection((LOOPBACK, self.port), timeout=3) as connection:
                connection.sendall(struct.pack(">i", len(STARTUP) + 4) + STARTUP)
                # Read the whole answer. Otherwise the close would be a reset, and the server would log it.
                return None if connection.recv(1024)[:1] == b"R" else "starting, stopping or recovering"
        except OSError as error:
            return f"port {self.port}: {error}"

    def problem(self):
        return self.answers()

    def sql(self, text, database="postgres", user="operator", secret="postgres-operator"):
        """Runs a script with psql and returns its unaligned output. Uses a pipe, because the script may contain
        passwords."""
        command, environment = self.psql(database, user, secret)
        done = subprocess.run(command, input=text, text=True, capture_output=True, timeout=60, env=environment)
        if done.returncode:
            raise RuntimeError(f"psql: {done.stderr.strip()}")
        return done.stdout

    def psql(self, database="postgres", user="operator", secret="postgres-operator"):
        """See dumps.Server."""
        command = [program(*server_path.candidates("psql"), "psql", package="postgresql-client"),
                   "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1",
                   "-h", LOOPBACK, "-p", str(self.port), "-U", self.settings.account(user), "-d", database]
        return command, {**os.environ, "PGPASSWORD": self.settings.secret(secret), "PGCONNECT_TIMEOUT": "10"}

    def client(self, name, logs_in):
        """See dumps.Server."""
        login = {"PGHOST": LOOPBACK, "PGPORT": str(self.port), "PGUSER": "armazem", "PGCONNECT_TIMEOUT": "10"}
        if logs_in:
            login |= {"PGUSER": self.settings.account("armazem"), "PGPASSWORD": self.settings.secret("postgres-armazem")}
        return [self.program(name)], {**base_environment(), **login}


class PostgresTier(Tier):
    name = "postgres"

    def haproxy_check(self):
        return "  # A server that starts or stops accepts connections too: this asks for a password prompt.\n" \
               "  option pgsql-check user haproxy\n" \
               "  default-server on-marked-down shutdown-sessions"

    def haproxy_servers(self):
        return [f"  server postgres {LOOPBACK}:{self.components[0].port} check"]

    def __init__(self, settings):
        self.servers = [Postgres(settings)]
        super().__init__(settings, self.servers)

    def check(self, stopped):
        for part in stopped:
            if isinstance(part, Postgres):
                part.program("postgres")

    def primary(self):
        """The server that takes writes, or None."""
        return None if self.components[0].daemon.paused() else self.components[0]

    def url(self, through=None):
        """The address: HAProxy's port if given, otherwise those of all servers."""
        ports = [through] if through else [part.port for part in self.components if isinstance(part, Postgres)]
        hosts = ",".join(f"{LOOPBACK}:{port}" for port in ports)
        return f"postgres://{self.settings.account('armazem')}:{self.settings.secret('postgres-armazem')}@{hosts}/{DATABASE}"

    def differences(self):
        return {}

    def restart_order(self):
        """A single server is never spare."""
        return []

    def left_to_operator(self):
        return redundancy.of_configuration(super().differences, "Stop the cluster, and start it", "configuration of the store")

    def form(self):
        """Creates missing roles and the missing database, also after an interrupted start."""
        primary = self.primary()
        if primary:
            primary.sql(roles(self.settings))
