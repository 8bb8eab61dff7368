"""PostgreSQL on three nodes. Patroni on each node replaces a lost primary; etcd keeps who the primary is.

A commit is acknowledged when two nodes have it. Only a node that has all acknowledged commits can become the primary.
"""
import hashlib
import os
import signal
from pathlib import Path

from cluster import etcd_members, processes, templates
from cluster.archive import options as archive_options
from cluster.component import Component, ComponentFailed, Tier, base_environment, program
from cluster.daemon import Daemon
from cluster.guard import calls, etcd_upkeep
from cluster.guard import settings as shared_settings
from cluster.guard.archive.repository import SETTINGS_FILE
from cluster.password_change import TWIN_SUFFIX, PasswordChange
from cluster.ports import LOOPBACK
from cluster.postgres import Postgres, PostgresTier
from cluster.redundancy import Risk
from cluster.settings import owner_of, write_private
from cluster.waiting import TimedOut, until

NODES = 3
ROLES = {"leader": "primary", "sync_standby": "synchronous standby"}  # as Patroni calls them
HAPROXY_CHECK = "  # Patroni answers 200 only on the primary.\n  option httpchk OPTIONS /primary\n" \
                "  default-server on-marked-down shutdown-sessions"
PYTHON = "/usr/bin/python3"  # the one that has Patroni's modules
NODE_PROGRAM = Path(__file__).with_name("patroni_node.py")
ETCD_IS_FULL = "it has reached its quota (alarm NOSPACE), so no failover works; a start compacts it"


def passwords(deployment):
    """The logins that patroni.yml.in needs."""
    secret, change = deployment.secret, deployment.password_change()
    replicators = "replicator" + f",replicator{TWIN_SUFFIX}" * bool(change and change.has_two_logins())
    return {"TWIN": deployment.account(""), "REPLICATORS": replicators,
            "ETCD_PASSWORD": secret("etcd"), "PATRONI_PASSWORD": secret("patroni"),
            "OPERATOR_PASSWORD": secret("postgres-operator"), "REPLICATION_PASSWORD": secret("postgres-replication")}


def call(port, method, path, body=None, password=None):
    """(status, parsed answer). Raises OSError if there is none."""
    address = f"{LOOPBACK}:{port}"
    login = calls.Patroni(address, password).login if password else ""
    status, answer = calls.request(address, method, path, body or None, login, calls.CALL_SECONDS)
    return status, calls.parsed(address, answer)


class Etcd(Component):
    user = "etcd"
    # It is made for this. After SIGTERM, nodes that stop together wait for each other.
    stop_signal = signal.SIGKILL
    # The nodes share a machine that may be busy. With the default of 1 s, they would often elect a leader.
    election_milliseconds = 2500
    incidental = "--initial-cluster-state=.*"

    def __init__(self, settings, number):
        super().__init__(settings, f"etcd-{number}")
        self.port = settings.ports.of("etcd", number)
        self.peer_port = settings.ports.of("etcd-peer", number)
        self.peer_url = f"http://{LOOPBACK}:{self.peer_port}"
        self.joins = False  # a cluster that exists

    def has_data(self):
        return any((self.home / "data/member/wal").glob("*.wal"))

    def listens(self):
        return {self.port: self.name, self.peer_port: f"{self.name} (between the nodes)"}

    def command(self):
        nodes = ",".join(f"etcd-{number}=http://{LOOPBACK}:{self.settings.ports.of('etcd-peer', number)}"
                         for number in range(1, NODES + 1))
        client, peer = f"http://{LOOPBACK}:{self.port}", self.peer_url
        return [program("etcd", package="etcd-server"), f"--name={self.name}", f"--data-dir={self.home / 'data'}",
                f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster={nodes}",
                f"--initial-cluster-state={'existing' if self.joins else 'new'}",
                f"--heartbeat-interval={self.election_milliseconds // 10}", f"--election-timeout={self.election_milliseconds}",
                "--pre-vote=true",  # a node that returns forces no election, which would start every lease anew
                # The guards compact more often, but etcd must stay small without them.
                "--auto-compaction-mode=revision", f"--auto-compaction-retention={etcd_upkeep.REVISIONS_KEPT}",
                "--snapshot-count=5000",  # the entries since the last snapshot stay in memory
                "--bcrypt-cost=4",  # the password is random, so a slow hash adds nothing
                "--logger=zap", "--log-level=error"]

    def client(self):
        return calls.Etcd(f"{LOOPBACK}:{self.port}", self.settings.secret("etcd"), self.settings.account("root"))

    def answers(self):
        """Also with the alarm of a full quota, which the next step of the start clears."""
        problem = self.problem()
        return None if problem == ETCD_IS_FULL else problem

    def problem(self):
        try:
            status, answer = call(self.port, "GET", "/health")
            if status == 200:
                return None
            return ETCD_IS_FULL if etcd_upkeep.space_alarms(self.client()) else f"/health: {status} {answer}"
        except OSError as error:
            return f"port {self.port}: {error}"

    def keep_up(self):
        """None if it has compacted the history and cleared the alarm, otherwise the problem."""
        try:
            etcd_upkeep.keep_up(self.client(), always_shrink=True)
        except OSError as error:
            return f"compaction: {error}"
        return None

    def protect(self, password):
        """Requires a password, because Patroni runs what its settings in etcd say. Continues an interrupted start."""
        root = {"name": self.settings.account("root"), "password": password}
        if call(self.port, "POST", "/v3/auth/authenticate", root)[0] == 200:
            return
        for step, body in (("user/add", root), ("role/add", {"name": "root"}), ("user/grant", {"user": "root", "role": "root"})):
            call(self.port, "POST", f"/v3/auth/{step}", body)
        status, answer = call(self.port, "POST", "/v3/auth/enable", {"": ""})
        if status != 200:
            raise RuntimeError(f"{self.name}: {answer}")


class PatroniNode(Postgres):
    """Patroni and the PostgreSQL server that it starts."""

    stop_signal = signal.SIGTERM
    start_seconds = 120
    stop_seconds = 60
    # Only a new cluster reads this section. The tier compares it with Patroni's shared settings.
    incidental = Postgres.incidental + r"|^bootstrap:\n(?:(?: .*)?\n)*"

    def __init__(self, settings, number, tier):
        super().__init__(settings, f"postgres-{number}")
        self.tier = tier
        self.patroni_port = settings.ports.of("patroni", number)
        self.daemon.strays = self.backends  # PostgreSQL leaves Patroni's session
        self.guard = Daemon(f"the guard of {self.name}", settings.data / "pids" / f"{self.name}-guard.pid", self.daemon.log)

    def listens(self):
        return {self.port: self.name, self.patroni_port: f"{self.name} (Patroni)"}

    def files(self):
        return {self.home / "postgresql.conf": self.postgresql_conf(len(self.tier.own_servers())),
                self.home / "patroni.yml": self.patroni_yml()}

    def patroni_yml(self):
        return templates.text(
            "postgres/patroni.yml.in", NAME=self.name, LISTEN=LOOPBACK, PORT=self.port,
            PATRONI_PORT=self.patroni_port, DIRECTORY=self.home, PROGRAMS=Path(self.program("postgres")).parent,
            ETCD=",".join(f"{LOOPBACK}:{node.port}" for node in self.tier.etcd), NETWORK=f"{LOOPBACK}/32",
            ADDRESS=LOOPBACK, **passwords(self.settings),
        )

    def _initialise(self):
        """Patroni creates or copies the database."""

    def command(self):
        program("patroni", package="patroni")  # it must be there
        # As text, because PostgreSQL's user may not read this directory.
        code = NODE_PROGRAM.read_text("utf-8")
        return [PYTHON, "-P", "-c", code, str(self.home / "patroni.yml")]

    def launch(self):
        super().launch()
        self.launch_guard()

    def awaits_restart(self):
        """Some of Patroni's shared settings take effect only with a restart."""
        return self.running() and not self.daemon.paused() and call(self.patroni_port, "GET", "/patroni")[1].get("pending_restart")

    def guard_options(self):
        return [f"--own-etcd={LOOPBACK}:{self.tier.etcd[self.number - 1].port}", *([f"--user={self.user}"] * self.drops_root())]

    def guard_command(self):
        code = hashlib.sha256(b"".join(file.read_bytes() for file in sorted(NODE_PROGRAM.with_name("guard").rglob("*.py"))))
        return [PYTHON, "-m", "cluster.guard", str(self.home.resolve() / "patroni.yml"), f"--patroni-pid={self.daemon.identity().pid}",
                f"--code={code.hexdigest()[:16]}", *self.guard_options()]

    def needs_new_guard(self):
        return self.running() and processes.command_of(self.guard.running()) != self.guard_command()

    def write_archive_settings(self):
        """The guard reads them every second. An unchanged file is not written, because the disk may be full."""
        file, place = self.home / SETTINGS_FILE, self.settings.archive()
        present, wanted = file.read_text() if file.exists() else None, archive_options.text_of(place)
        if self.running() and (place.url or present) and present != wanted:
            write_private(file, wanted, owner_of(self.home))

    def launch_guard(self):
        """See guard/__init__.py. Also replaces the guard of an earlier version."""
        self.write_archive_settings()
        if not self.needs_new_guard():
            return
        self.guard.kill()
        environment = {**base_environment(), "PYTHONPATH": str(Path(__file__).parents[1]), "PYTHONDONTWRITEBYTECODE": "1"}
        self.guard.start(self.guard_command(), environment, "/")

    def use_passwords(self, change: PasswordChange) -> None:
        self.rewrite("patroni.yml")
        self.daemon.identity().signal(signal.SIGHUP)
        self.guard.kill()
        self.launch_guard()

    def clear(self):
        if not self.running():
            self.guard.kill()  # it must never see the lease of the next Patroni
        super().clear()

    def stop(self, say=print):
        self.guard.stop(signal.SIGKILL)  # Patroni gives up its lease itself
        return super().stop(say)

    def answers(self):
        return self.problem()  # only a working primary can create users

    def problem(self):
        """A standby is healthy only if it streams. Otherwise, it could not replace the synchronous standby."""
        try:
            state = call(self.patroni_port, "GET", "/patroni")[1]["state"]
            if state != "running":
                return f"PostgreSQL: {state}"
            primary = self.tier.primary()
            if primary is None:
                return "no node is the primary"
            if primary is self and self.tier.synchronous_standby() is None:
                return "no synchronous standby, so writes wait"
            if primary is not self and not primary.streams_to(self):
                return f"it has not caught up with {primary.name}; if that lasts, see the guard's lines in {self.daemon.log}"
        except OSError as error:
            return f"port {self.patroni_port}: {error}"
        return None

    def streams_to(self, standby):
        senders = call(self.patroni_port, "GET", "/patroni")[1].get("replication", [])
        return any((each["application_name"], each["state"]) == (standby.name, "streaming") for each in senders)

    def note(self):
        try:
            member = self.tier.members().get(self.name, {})
        except OSError:
            return "ok"  # etcd does not answer
        role = ROLES.get(member.get("role"), "standby")
        return f"ok, {role}" + (f", {member['lag']} bytes behind" if "lag" in member else "")

    def free_bytes(self):
        disk = os.statvfs(self.database)
        return disk.f_bavail * disk.f_frsize

    def is_primary(self):
        """This node knows that no other can be the primary now. Patroni says so a moment before PostgreSQL takes writes."""
        if not self.running() or self.daemon.paused():
            return False
        try:
            status, answer = call(self.patroni_port, "GET", "/primary")
            return status == 200 and answer.get("role") in ("master", "primary")
        except OSError:
            return False


class PatroniTier(PostgresTier):
    def __init__(self, settings):
        self.etcd = [Etcd(settings, number) for number in range(1, NODES + 1)]
        self.servers: list = [PatroniNode(settings, number, self) for number in range(1, NODES + 1)]
        Tier.__init__(self, settings, [*self.etcd, *self.servers])

    def batches(self, stopped):
        empty = [node for node in self.etcd if not node.has_data()]
        lost = [node for node in empty if node in stopped] if len(empty) == 1 else []
        for node in self.etcd:
            node.joins = False
        yield [part for part in stopped if part in self.etcd and part not in lost]
        for node in lost:
            other = next(each for each in self.etcd if each is not node)
            try:
                node.joins = etcd_members.replace(other.client(), node.peer_url)
            except TimedOut as late:
                raise ComponentFailed(node, str(late)) from None
            yield [node]
        # The nodes of etcd answer now.
        running = next((node for node in self.etcd if node.answers() is None), None)
        if running:
            running.protect(self.settings.secret("etcd"))
            for node in self.etcd:
                if node in self.components and node.running() and not node.daemon.paused():
                    node.wait(node.keep_up)
        yield [part for part in stopped if part in self.servers]

    def start(self, wanted, notify=lambda name, state, detail="": None):
        """Nodes that an interrupted start has left may still be without a primary when the tier is formed."""
        is_electing = any(node.running() for node in self.own_servers()) and not self.primary()
        super().start(wanted, notify)
        if is_electing and self.primary():
            self.form()

    def form(self):
        """Also updates a cluster that an earlier version has created or started."""
        super().form()
        self.update()

    def own_servers(self):
        return [node for node in self.servers if node in self.components]

    def update(self):
        for node in self.own_servers():
            node.launch_guard()
        if primary := self.primary():
            patroni = calls.Patroni(f"{LOOPBACK}:{primary.patroni_port}", self.settings.secret("patroni"))

            def problem():
                try:
                    changed = shared_settings.update(patroni, shared_settings.defaults_in(primary.patroni_yml()))
                except OSError as error:  # Another machine may change them at the same moment.
                    return str(error)
                return f"Patroni has not taken the settings {changed}" if changed else None
            primary.wait(problem)

    def patroni_of_primary(self):
        primary = until(self.primary, 60, "a primary of PostgreSQL")
        return calls.Patroni(f"{LOOPBACK}:{primary.patroni_port}", self.settings.secret("patroni"))

    def differences(self):
        found = Tier.differences(self)
        found |= {node.guard.name: ["program" if node.guard.running() else "not running"]
                  for node in self.own_servers() if node.needs_new_guard()}
        if primary := self.own_servers() and self.primary():
            config = call(primary.patroni_port, "GET", "/config")[1]
            if patch := shared_settings.outdated(config, shared_settings.defaults_in(primary.patroni_yml())):
                found["Patroni's shared settings"] = list(patch)
        return found

    def left_to_operator(self):
        """A lower max_connections needs a restart of the primary in its role, so a failover would never apply it."""
        return [Risk("degraded", f"configuration of {node.name}", "some of Patroni's settings wait for a restart",
                     f"Run patronictl -c {node.home / 'patroni.yml'} restart --pending armazem")
                for node in self.own_servers() if node.awaits_restart()]

    def restart_order(self):
        """The primary comes last, so that it changes only once."""
        primary = self.primary()
        return sorted(self.components, key=lambda part: part is primary)

    def primary(self):
        return next((node for node in self.servers if node.is_primary()), None)

    def synchronous_standby(self):
        members = self.members()
        return next((node for node in self.servers if members.get(node.name, {}).get("role") == "sync_standby"), None)

    def members(self):
        """{node: {role, lag, …}} as the primary sees them."""
        primary = self.primary()
        answer = call(primary.patroni_port, "GET", "/cluster")[1] if primary else {}
        return {member["name"]: member for member in answer.get("members", [])}

    def haproxy_check(self):
        return HAPROXY_CHECK

    def haproxy_servers(self):
        return [f"  server {node.name} {LOOPBACK}:{node.port} check port {node.patroni_port} rise 1" for node in self.servers]
