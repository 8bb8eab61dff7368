"""The port of each component. All depend on one base, so one number describes the ports of a cluster."""
import collections
import contextlib
import errno
import random
import socket
from pathlib import Path

LOOPBACK = "127.0.0.1"
DEFAULT_BASE = 26000
DEFAULT_NGINX = 8000
NODES_MAX = 30
SPAN = 1000
# As `redis_port` of a cluster with free_ports: a port that follows from the base.
FROM_BASE = -1

# Offsets from the base. Numbered components add their number, so redis-1 is base + 101.
OFFSETS = {
    "nginx": 0,  # only with free_ports; otherwise it has its own port
    "api": 10,
    "worker": 50,
    "redis": 100,
    "redis-bus": 200,
    "api-resp": 300,  # the Redis protocol of the APIs; "redis" is the cache
    "epmd": 369,
    "haproxy-resp": 379,  # only with FROM_BASE; otherwise it has its own port
    "haproxy-sql": 400,
    "postgres": 431,
    "cockroach": 440,
    "cockroach-http": 450,
    "etcd": 460,
    "etcd-peer": 470,
    "patroni": 480,
    "haproxy-stats": 499,
    "haproxy-amqp": 600,
    "rabbitmq": 670,
    "rabbitmq-distribution": 770,
    "rabbitmq-management": 870,
}


class PortTaken(RuntimeError):
    """Another program uses the port of a component. The text names it."""


def ephemeral_low():
    """The first port of the range for outgoing connections. A server's port must be lower, because any client could
    otherwise take it while the server restarts."""
    try:
        return int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    except (OSError, ValueError):
        return 32768


class Ports:
    def __init__(self, base, nginx=None):
        self.base = base
        self.nginx = nginx if nginx is not None else base

    def of(self, what, number=0):
        if what == "nginx":
            return self.nginx
        return self.base + OFFSETS[what] + number

    def all(self, apis=3, workers=3):
        """Every port that a cluster of this size can use."""
        counts = {"api": apis, "api-resp": apis, "worker": workers, "redis": 6, "redis-bus": 6, "cockroach": 3, "cockroach-http": 3,
                  "postgres": 3, "patroni": 3, "etcd": 3, "etcd-peer": 3, "rabbitmq": 3, "rabbitmq-distribution": 3, "rabbitmq-management": 3}
        for what in OFFSETS:
            numbers = range(1, counts[what] + 1) if what in counts else [0]
            for number in numbers:
                yield self.of(what, number)

    def require_apart(self, redis_port):
        """The cluster's own servers would only notice each other when half of them run."""
        if redis_port == self.nginx:
            raise ValueError(f"--port and --redis-port are both {redis_port}; give one of them another port.")
        if redis_port != self.of("haproxy-resp") and redis_port in self.all(NODES_MAX, NODES_MAX):
            raise ValueError(f"--redis-port {redis_port} is one of the cluster's own ports; choose one outside of "
                             f"{self.base} to {self.base + SPAN - 1}, such as 6379.")


def is_free(port, address=LOOPBACK):
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
        # Servers do the same: they can use a port in TIME_WAIT.
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError:
            return False
    return True


# The claims of the last bases that this process has picked.
_claims = collections.deque()
CLAIMS_KEPT = 3


def _claim(ports):
    """A server binds its port long after the choice. Until then, an abstract socket reserves the port."""
    with contextlib.ExitStack() as undo:
        try:
            for port in ports:
                undo.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0armazem-port-{port}")
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        _claims.append(undo.pop_all())
    if len(_claims) > CLAIMS_KEPT:
        _claims.popleft().close()
    return True


def pick_base(apis=3, workers=3):
    """A random base whose ports are all free now, and that no other running process has just picked."""
    limit = min(ephemeral_low(), 32768) - SPAN
    for _ in range(200):
        base = random.SystemRandom().randrange(10000, limit)
        wanted = set(Ports(base).all(apis, workers))
        if all(is_free(port) for port in wanted) and _claim(wanted):
            return base
    raise PortTaken("no base with free ports found between 10000 and the ephemeral range")


def who_listens(port):
    """The program that listens on a port, if this user can see it."""
    inodes = set()
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        try:
            lines = Path(table).read_text().splitlines()[1:]
        except OSError:
            continue
        for fields in (line.split() for line in lines):
            if fields[3] == "0A" and int(fields[1].rsplit(":", 1)[1], 16) == port:
                inodes.add(f"socket:[{fields[9]}]")
    for process in Path("/proc").iterdir():
        if process.name.isdigit() and _holds(process, inodes):
            return f"{(process / 'comm').read_text().strip()} (pid {process.name})"
    return "another program"


def _holds(process, inodes):
    try:
        return any(str(link.readlink()) in inodes for link in (process / "fd").iterdir())
    except OSError:
        return False


def require_free(ports, address=LOOPBACK):
    """ports: {port: purpose}. Raises an error that names all taken ports."""
    taken = [f"port {port}, needed for {what}, is taken by {who_listens(port)}"
             for port, what in ports.items() if not is_free(port, address)]
    if taken:
        raise PortTaken("\n  ".join(taken))
