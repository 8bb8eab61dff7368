"""HAProxy: one fixed address each for RabbitMQ, for the SQL store and, if wanted, for the Redis protocol of the APIs."""
import csv
import os
import signal

from cluster import processes, rabbitmq, templates
from cluster.component import Component, ComponentFailed, Tier, base_environment, program
from cluster.front import bracketed
from cluster.guard import calls
from cluster.ports import LOOPBACK, require_free

# Sections of the configuration that list servers.
BACKENDS = ("rabbitmq", "sql")


def privileges():
    """Only root can drop its privileges."""
    return "  user haproxy\n  group haproxy" if os.geteuid() == 0 else "  # started without privileges"


class HAProxy(Component):
    keeps_arguments = False

    def __init__(self, settings, sql):
        super().__init__(settings, "haproxy")
        self.sql = sql
        self.amqp_port = settings.ports.of("haproxy-amqp")
        self.sql_port = settings.ports.of("haproxy-sql")
        self.stats_port = settings.ports.of("haproxy-stats")
        self.redis_port = settings.choices.redis_port

    def listens(self):
        always = {self.amqp_port: "haproxy (AMQP)", self.sql_port: "haproxy (SQL)", self.stats_port: "haproxy (statistics)"}
        return always | ({self.redis_port: "--redis-port"} if self.redis_port else {})

    def require_ports(self):
        require_free({port: what for port, what in self.listens().items() if port != self.redis_port})
        if self.redis_port:
            require_free({self.redis_port: "--redis-port"}, self.settings.front.listen)

    def files(self):
        base = templates.text(
            "haproxy/haproxy.cfg.in", LISTEN=LOOPBACK, PRIVILEGES=privileges(),
            AMQP_PORT=self.amqp_port, SQL_PORT=self.sql_port, STATS_PORT=self.stats_port,
            AMQP_SERVERS="\n".join(self.broker_server(number) for number in range(1, rabbitmq.NODES + 1)),
            SQL_CHECK=self.sql.haproxy_check(), SQL_SERVERS="\n".join(self.sql.haproxy_servers()),
        )
        if not self.redis_port:
            return {self.home / "haproxy.cfg": base}
        front, pem = self.settings.front, self.home / "front.pem"
        more = templates.text("haproxy/redis-protocol.cfg.in", LISTEN=bracketed(front.listen), PORT=self.redis_port,
                              **front.haproxy_values(pem), SERVERS="\n".join(self.api_servers()))
        return {self.home / "haproxy.cfg": base + more} | front.files_of_proxy(pem)

    def broker_server(self, number):
        return f"  server rabbitmq-{number} {LOOPBACK}:{self.settings.ports.of('rabbitmq', number)} check"

    def api_servers(self):
        """A second API stands in while a single one restarts."""
        apis = self.settings.choices.apis
        return [self.api_server(number) for number in range(1, apis + 1)] + [f"{self.api_server(2)} backup"] * (apis == 1)

    def api_server(self, number):
        of = self.settings.ports.of
        return f"  server api-{number} {LOOPBACK}:{of('api-resp', number)} check port {of('api', number)}"

    def command(self):
        return [program("haproxy", package="haproxy"), "-db", "-f", str(self.home / "haproxy.cfg")]

    def statistics(self, path):
        return calls.request(f"{LOOPBACK}:{self.stats_port}", "GET", path, None, "", 3)[1].decode()

    def servers(self, backends=BACKENDS):
        """{'rabbitmq-1': 'UP', …} as HAProxy sees them."""
        rows = csv.DictReader(self.statistics("/;csv").removeprefix("# ").splitlines())
        return {row["svname"]: row["status"] for row in rows
                if row["pxname"] in backends and row["svname"] not in ("FRONTEND", "BACKEND")}

    def problem(self):
        """Healthy if each service has a server. A node that is down is reported by the node itself."""
        try:
            up = {name.rpartition("-")[0] or name for name, status in self.servers().items() if status.startswith("UP")}
        except OSError as error:
            return f"port {self.stats_port}: {error}"
        missing = {"rabbitmq", self.sql.name} - up
        return f"no server up for {', '.join(sorted(missing))}" if missing else None

    def unused(self, apis):
        """None if these APIs get clients of the Redis protocol, otherwise the problem. New ones wait for a reload."""
        try:
            states = self.servers(["resp"])
        except OSError as error:
            return f"port {self.stats_port}: {error}"
        missing = [api.name for api in apis if not states.get(api.name, "UP").startswith("UP")]
        return f"port {self.redis_port} does not lead to {', '.join(missing)}" if missing else None


class ReplaceableHAProxy(HAProxy):
    """It has no master process. For a new configuration, a second process takes over the ports."""

    def __init__(self, settings, sql):
        super().__init__(settings, sql)
        self.daemon.strays = self.predecessors

    def predecessors(self):
        """Returns the pids of replaced processes that still have connections."""
        def is_ours(words):
            return len(words) > 3 and words[1:3] == ["-db", "-f"] and os.path.realpath(words[3]) == file
        own, file = self.daemon.running(), os.path.realpath(self.home / "haproxy.cfg")
        return [stat.pid for stat in processes.all_stats() if stat.pid != own and is_ours(processes.command_of(stat.pid))]

    def differences(self):
        return super().differences() + ["earlier process"] * bool(self.running() and self.predecessors())

    def reload(self):
        """If the new process fails, the old one continues."""
        old = self.daemon.identity()
        with self.reloading():
            self.daemon.start([*self.command(), "-sf", str(old.pid)], base_environment(), self.home)
            try:
                self.wait(self._not_in_charge)
            except ComponentFailed:
                if not self.running():
                    old.write(self.daemon.pid_file)
                raise

    def _not_in_charge(self):
        """A new process takes every server for healthy until its first check."""
        try:
            if f"<b>pid = </b> {self.daemon.running()} " not in self.statistics("/"):
                return "the old process still answers"
            return "it has not checked all servers" if "INI," in self.statistics("/;csv") else self.problem()
        except OSError as error:
            return f"port {self.stats_port}: {error}"

    def end_predecessors(self):
        """They check no servers, so their connections would not follow a failover."""
        for pid in self.predecessors():
            processes.send(pid, signal.SIGKILL)
        self.wait(lambda: "an earlier process does not end" if self.predecessors() else None)


class HAProxyTier(Tier):
    name = "haproxy"

    def __init__(self, settings, sql):
        super().__init__(settings, [ReplaceableHAProxy(settings, sql)])
