"""Redis Cluster: three primaries and a replica for each, a cache without persistence."""
import contextlib
import hashlib

from cluster import resp, server_path, templates
from cluster.component import Component, Tier, program
from cluster.password_change import FINISHED, Logins, PasswordChange
from cluster.ports import LOOPBACK
from cluster.waiting import until

NODES = 6
PRIMARIES = 3
SLOTS = 16384
# Three ranges of the same size. redis-1..3 have them, and redis-4..6 are their replicas until a failover.
RANGES = [(0, 5460), (5461, 10922), (10923, SLOTS - 1)]
USERS = {"armazem": "APP", "operator": "OPERATOR", "replication": "REPLICATION"}  # with their names in redis.conf.in


def hashes(logins: Logins, user: str) -> list[str]:
    """ACL files accept a hash, so no configuration contains a password."""
    return [f"#{hashlib.sha256(password.encode()).hexdigest()}" for password in logins.accepted(f"redis-{user}")]


def passwords(logins: Logins) -> dict[str, str]:
    """Returns those that redis.conf.in needs."""
    values = {f"{name}_HASHES": " ".join(hashes(logins, user)) for user, name in USERS.items()}
    return values | {"REPLICATION_PASSWORD": logins.secret("redis-replication")}


def password_commands(change: PasswordChange) -> list[list[str]]:
    """They give a running node the passwords of its file, and in the end close the sessions of the old ones."""
    commands = [["ACL", "SETUSER", user, "resetpass", *hashes(change, user)] for user in USERS]
    commands.append(["CONFIG", "SET", "masterauth", change.secret("redis-replication")])
    return commands + [["CLIENT", "KILL", "USER", user] for user in USERS if change.step == FINISHED]


class Redis(Component):
    user = "redis"
    keeps_arguments = False

    def __init__(self, settings, number):
        super().__init__(settings, f"redis-{number}")
        self.port = settings.ports.of("redis", number)
        self.bus_port = settings.ports.of("redis-bus", number)

    def listens(self):
        return {self.port: self.name, self.bus_port: f"{self.name} (cluster bus)"}

    def files(self):
        return {self.home / "redis.conf": templates.text(
            "redis/redis.conf.in", LISTEN=LOOPBACK, ANNOUNCE=LOOPBACK,
            PORT=self.port, BUS_PORT=self.bus_port, DIRECTORY=self.home, MAXMEMORY="256mb", **passwords(self.settings),
        )}

    def use_passwords(self, change: PasswordChange) -> None:
        self.rewrite("redis.conf")
        try:
            with self.connect(seconds=10) as connection:
                for command in password_commands(change):
                    connection.call(*command)
        except resp.Refused as error:
            raise RuntimeError(f"{self.name}: {error}") from None

    def command(self):
        others = server_path.candidates("valkey-server", "redis-server")
        return [program(*others, "redis-server", package="redis-server"), str(self.home / "redis.conf")]

    def connect(self, seconds=2):
        return resp.Connection(LOOPBACK, self.port, "operator", self.settings.secret("redis-operator"), seconds)

    def call(self, *command):
        """Runs a command as the operator."""
        with self.connect() as connection:
            return connection.call(*command)

    def fields(self, *command):
        return dict(line.split(":", 1) for line in self.call(*command).splitlines() if ":" in line)

    def answers(self):
        try:
            return None if self.call("PING") == "PONG" else "no PONG"
        except (OSError, resp.Refused) as error:
            return f"port {self.port}: {error}"

    def problem(self):
        try:
            state = self.fields("CLUSTER", "INFO")
            if state["cluster_state"] != "ok":
                return f"cluster_state is {state['cluster_state']}"
            if state["cluster_slots_ok"] != str(SLOTS):
                return f"only {state['cluster_slots_ok']} of {SLOTS} slots have a primary"
            replication = self.fields("INFO", "replication")
            if replication["role"] == "slave" and replication["master_link_status"] != "up":
                return "the link to its primary is down"
        except (OSError, resp.Refused) as error:
            return f"port {self.port}: {error}"
        return None


class RedisTier(Tier):
    name = "redis"

    def __init__(self, settings):
        super().__init__(settings, [Redis(settings, number) for number in range(1, NODES + 1)])

    def before(self, stopped):
        """Nothing is on disk, so without a running node there is no cluster to restore. A new one is faster than
        waiting until old views agree, and always has the same roles."""
        if len(stopped) == NODES:
            for node in stopped:
                (node.home / "nodes.conf").unlink(missing_ok=True)
        for node in stopped:
            (node.home / "dump.rdb").unlink(missing_ok=True)  # of a replica that was killed while it loaded this file

    def form(self):
        """Replaces `redis-cli --cluster create`: fixed roles, and one second instead of several. Continues an
        interrupted start."""
        nodes = self.components
        if any(node.answers() for node in nodes):
            return  # only some of the nodes were started, so the cluster exists
        if not any(node.fields("CLUSTER", "INFO")["cluster_slots_assigned"] == str(SLOTS) for node in nodes):
            self._join(nodes)
        self._take_back(nodes)
        self._give_replicas(nodes)

    def _take_back(self, nodes):
        """A node that has lost its disk returns alone and with a new identity. The others must forget the old one."""
        present = {node.call("CLUSTER", "MYID") for node in nodes}
        views = {node: [line.split() for line in node.call("CLUSTER", "NODES").splitlines()] for node in nodes}
        members = [node for node in nodes if len(views[node]) > 1]
        gone = {fields[0] for view in views.values() for fields in view if "handshake" not in fields[2]} - present
        if not gone and members == nodes:
            return
        for node in members:
            if any("myself" in fields[2] and fields[3] in gone for fields in views[node]):
                with contextlib.suppress(resp.Refused):  # it has just won the election
                    node.call("CLUSTER", "FAILOVER", "TAKEOVER")
        own = [line.split() for node in members for line in node.call("CLUSTER", "NODES").splitlines() if "myself" in line]
        if sum(len(fields) > 8 for fields in own) < PRIMARIES:
            return self._start_anew(nodes)  # both nodes of a shard are gone
        for node in members:
            for identity in gone:
                with contextlib.suppress(resp.Refused):  # this node does not know it
                    node.call("CLUSTER", "FORGET", identity)
        for node in nodes:
            if node not in members:
                members[0].call("CLUSTER", "MEET", LOOPBACK, node.port, node.bus_port)
        until(lambda: all(self._knows_all(node) for node in nodes), 30, "Redis nodes to know each other")

    def _start_anew(self, nodes):
        for node in nodes:
            node.stop(say=lambda text: None)
        self.before(nodes)
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait(node.answers)
        self._join(nodes)

    def _join(self, nodes):
        for epoch, node in enumerate(nodes, 1):
            node.call("CLUSTER", "RESET", "HARD")  # left by an interrupted start; no node has keys yet
            # Different epochs from the beginning. Equal ones would first cause a collision.
            node.call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        for node, (first, last) in zip(nodes, RANGES):
            node.call("CLUSTER", "ADDSLOTSRANGE", first, last)
        for node in nodes[1:]:
            nodes[0].call("CLUSTER", "MEET", LOOPBACK, node.port, node.bus_port)
        until(lambda: all(self._knows_all(node) for node in nodes), 30, "Redis nodes to know each other")

    def _give_replicas(self, nodes):
        """Gives each primary without a replica one of the unused nodes."""
        seen = [line.split() for line in nodes[0].call("CLUSTER", "NODES").splitlines()]
        primaries = [fields[0] for fields in sorted(seen, key=lambda fields: fields[1]) if len(fields) > 8]
        followed = {fields[3] for fields in seen}
        idle = {fields[0] for fields in seen if "master" in fields[2] and len(fields) == 8}
        spare = [node for node in nodes if node.call("CLUSTER", "MYID") in idle]
        for replica, primary in zip(spare, [each for each in primaries if each not in followed]):
            until(lambda: self._replicates(replica, primary), 20, f"{replica.name} to become a replica")

    @staticmethod
    def _knows_all(node):
        lines = node.call("CLUSTER", "NODES").splitlines()
        return len(lines) == NODES and all("handshake" not in line and " connected" in line for line in lines)

    @staticmethod
    def _replicates(replica, identity):
        """Fails until the replica knows that the other node is a primary."""
        try:
            return replica.call("CLUSTER", "REPLICATE", identity) == "OK"
        except resp.Refused:
            return False


def url(settings, user="armazem"):
    """All six addresses, so that clients can connect whichever node is down."""
    hosts = ",".join(f"{LOOPBACK}:{settings.ports.of('redis', number)}" for number in range(1, NODES + 1))
    return f"redis://{user}:{settings.secret('redis-' + user)}@{hosts}"
