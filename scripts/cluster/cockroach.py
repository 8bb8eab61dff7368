"""CockroachDB: three nodes, secure mode. Chosen with --sql cockroach.

Written from CockroachDB's documentation and not run by this project's tests, which have no `cockroach` binary
(docs/cluster/cockroachdb.md). What it relies on: `cockroach cert`, `start --join`, `init`, `sql`, and /health?ready=1.
"""
import http.client
import os
import shutil
import ssl
import subprocess

from cluster import templates
from cluster.component import Component, Tier
from cluster.ports import LOOPBACK
from cluster.waiting import until

NODES = 3
DATABASE = "armazem"
CONDITIONS = """
  The store is CockroachDB (docs/cluster/cockroachdb.md):
    Untested     Armazém's tests do not run on it. The tested store is --store patroni, in a new --data.
    Licence      Without a key, it allows only five open transactions after seven days. Start with COCKROACH_LICENSE set.
    Backups      --backup does not work. Use its BACKUP statement: docs/cluster/cluster-operations.md#cockroachdb
"""


def binary():
    found = shutil.which("cockroach")
    if found is None:
        raise FileNotFoundError("'cockroach' is not on PATH. Install it (https://www.cockroachlabs.com/docs/releases), "
                                "or use --sql patroni.")
    return found


def cockroach(*arguments, text=None, seconds=60):
    done = subprocess.run([binary(), *map(str, arguments)], input=text, text=True, capture_output=True, timeout=seconds)
    if done.returncode:
        raise RuntimeError(f"cockroach {arguments[0]}: {done.stderr.strip()}")
    return done.stdout


def roles(settings):
    """SQL that creates database and user. The environment may have a licence key for the cluster."""
    key = os.environ.get("COCKROACH_LICENSE", "").replace("'", "''")
    return templates.text("cockroach/roles.sql.in", PASSWORD=settings.secret("cockroach-armazem"),
                          OPERATOR_PASSWORD=settings.secret("cockroach-operator"),
                          LICENSE=f"SET CLUSTER SETTING enterprise.license = '{key}';" if key else "-- none given")


class Certificates:
    """Creates a certificate authority for this cluster. The nodes share one certificate, because they share the
    address. The authority's key is deleted at once, so that nobody can make more certificates. To renew them, stop the
    nodes and delete the directory."""

    def __init__(self, settings):
        self.home = settings.data / "cockroach"
        self.directory = self.home / "certs"
        self.key = self.home / "ca.key"

    def make(self):
        if not (self.directory / "client.root.key").exists():  # the last file
            shutil.rmtree(self.directory, ignore_errors=True)
            self.key.unlink(missing_ok=True)
            self.directory.mkdir(mode=0o700, parents=True)
            for what in (["create-ca"], ["create-node", "localhost", LOOPBACK], ["create-client", "root"]):
                cockroach("cert", *what, f"--certs-dir={self.directory}", f"--ca-key={self.key}")
        self.key.unlink(missing_ok=True)


class Cockroach(Component):
    start_seconds = 120
    # A node drains before it stops: it waits for load balancers (8 s, see form) and hands over its leases.
    stop_seconds = 60

    def __init__(self, settings, number, certificates):
        super().__init__(settings, f"cockroach-{number}")
        self.port = settings.ports.of("cockroach", number)
        self.http_port = settings.ports.of("cockroach-http", number)
        self.certificates = certificates

    def listens(self):
        return {self.port: f"{self.name} (SQL)", self.http_port: f"{self.name} (console)"}

    def prepare(self):
        self.certificates.make()

    def command(self):
        peers = ",".join(f"{LOOPBACK}:{self.settings.ports.of('cockroach', number)}" for number in range(1, NODES + 1))
        # 'start' stays in the foreground without --background.
        return [binary(), "start", f"--certs-dir={self.certificates.directory}", f"--store=path={self.home / 'store'}",
                f"--listen-addr={LOOPBACK}:{self.port}", f"--advertise-addr={LOOPBACK}:{self.port}",
                f"--http-addr={LOOPBACK}:{self.http_port}", f"--join={peers}",
                "--cache=256MiB", "--max-sql-memory=256MiB", "--logtostderr=WARNING"]

    def environment(self):
        return {"HOME": str(self.home)}

    def answers(self):
        """The HTTP server answers once the process runs, even before the cluster is initialised."""
        return self._health("/health")

    def problem(self):
        """503 while the node starts, drains, or has no majority."""
        return self._health("/health?ready=1")

    def _health(self, path):
        context = ssl.create_default_context(cafile=str(self.certificates.directory / "ca.crt"))
        connection = http.client.HTTPSConnection(LOOPBACK, self.http_port, timeout=5, context=context)
        try:
            connection.request("GET", path)
            status = connection.getresponse().status
            return None if status == 200 else f"{path}: {status}"
        except (OSError, http.client.HTTPException) as error:
            return f"port {self.http_port}: {error}"
        finally:
            connection.close()


class CockroachTier(Tier):
    name = "cockroach"

    def __init__(self, settings):
        self.certificates = Certificates(settings)
        super().__init__(settings, [Cockroach(settings, number, self.certificates) for number in range(1, NODES + 1)])

    def form(self):
        """Initialises the cluster once, then creates database and user. Every statement can run again."""
        first = self.components[0]
        initialised = self.certificates.home / "initialised"
        node = [f"--certs-dir={self.certificates.directory}", f"--host={LOOPBACK}:{first.port}"]
        if not initialised.exists():
            try:
                cockroach("init", *node)
            except RuntimeError as error:
                if "already been initialized" not in str(error):
                    raise
            initialised.touch()
        if first.answers() or first.daemon.paused():
            return  # only some nodes were started, so the cluster exists
        until(lambda: first.problem() is None, first.start_seconds, "CockroachDB to be ready for SQL")
        cockroach("sql", *node, seconds=120, text=roles(self.settings))

    def url(self, through=None):
        """The addresses of all three nodes, or HAProxy's port. HAProxy passes TLS through, and the certificate has
        the address that all share."""
        ports = [through] if through else [node.port for node in self.components]
        hosts = ",".join(f"{LOOPBACK}:{port}" for port in ports)
        secret = self.settings.secret("cockroach-armazem")
        return (f"postgres://armazem:{secret}@{hosts}/{DATABASE}"
                f"?sslmode=verify-full&sslrootcert={self.certificates.directory}/ca.crt")

    def haproxy_check(self):
        return "  # 503 while a node drains or is cut off from the majority. It gets no new connections and closes the\n" \
               "  # others itself, when their transactions have ended.\n" \
               "  option httpchk GET /health?ready=1"

    def haproxy_servers(self):
        return [f"  server {node.name} {LOOPBACK}:{node.port} check port {node.http_port} check-ssl verify required "
                f"ca-file {self.certificates.directory / 'ca.crt'}" for node in self.components]
