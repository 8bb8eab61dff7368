"""Armazém's own processes: the API replicas, the workers, and `armazem migrate`, which creates tables and queues."""
import contextlib
import json
import os
import subprocess
from pathlib import Path

from cluster import operator_settings, rabbitmq, redis, redundancy_checks
from cluster.component import Component, Tier, base_environment
from cluster.guard import calls
from cluster.ports import LOOPBACK
from cluster.settings import ROOT, write_private

MIGRATE_SECONDS = 120
TIER_THREADS_MAX = 48  # Each has a session with the store, and the defaults must fit its limit.


def binary():
    path = Path(os.environ.get("ARMAZEM_BIN", ROOT / "build/release/bin/armazem")).absolute()
    if not path.exists():
        raise FileNotFoundError(f"{path} is not there: ./start.sh --cluster builds it")
    return str(path)


def config_text(**settings):
    return "".join(f'{name.replace("_", "-")} = {json.dumps(str(value), ensure_ascii=False)}\n' for name, value in settings.items())


def write_config(path, **settings):
    """A configuration file for `armazem --config`. Mode 0600, because it contains passwords."""
    write_private(path, config_text(**settings))


def socket_of(settings, port):
    """The Unix socket of the API with this port, for NGINX. None if Linux does not allow a path of this length."""
    path = settings.directory("nginx") / f"{port}.sock"
    return path if len(os.fsencode(path)) <= 107 else None


class Process(Component):
    """`armazem serve` or `armazem worker`. Each has a port with a health check."""

    # More than the time for requests in progress (--grace 10 s, --store-timeout 10 s).
    stop_seconds = 30

    def __init__(self, settings, kind, number, sql):
        super().__init__(settings, f"{kind}-{number}")
        self.kind = kind
        self.verb = {"api": "serve", "worker": "worker"}[kind]
        self.port = settings.ports.of(kind, number)
        self.redis_port = settings.ports.of("api-resp", number) if kind == "api" and settings.choices.redis_port else None
        self.sql = sql

    def listens(self):
        return {self.port: self.name} | ({self.redis_port: f"{self.name} (Redis protocol)"} if self.redis_port else {})

    def files(self):
        ports = self.settings.ports
        of_api = {}
        if self.verb == "serve":
            # For the console, which shows all processes.
            of_api = {"peers": ",".join(self.peers()), "balancer_stats": f"http://{LOOPBACK}:{ports.of('haproxy-stats')}/"}
            of_api |= redundancy_checks.failover_settings(self.settings)
            if socket := self.socket():
                of_api["socket"] = socket
            if self.settings.choices.queue_when:
                of_api["queue_when"] = self.settings.choices.queue_when
            if self.redis_port:
                of_api["redis_port"] = self.redis_port
        own = dict(
            **of_api,
            store=self.sql.url(through=ports.of("haproxy-sql")),
            cache=redis.url(self.settings),
            queue=rabbitmq.url(self.settings, through=ports.of("haproxy-amqp")),
            listen=LOOPBACK, port=self.port, threads=self.threads(), trusted_proxies=LOOPBACK,
        )
        return {self.home / "armazem.toml": config_text(**(own | self.chosen())), **self.read_once()}

    def read_once(self):
        """An API reads the password only at its start. This copy shows which one it has."""
        file = self.kind == "api" and self.settings.choices.values.get(operator_settings.PASSWORD_FILE)
        return {self.home / "redis-password": operator_settings.password_in(Path(file))} if file else {}

    def has_other_program(self):
        with contextlib.suppress(OSError):
            return not Path(f"/proc/{self.daemon.running()}/exe").samefile(binary())
        return False

    def socket(self):
        return socket_of(self.settings, self.port)

    def chosen(self):
        """The operator's settings for this process."""
        names = operator_settings.OF_APIS if self.verb == "serve" else operator_settings.OF_WORKERS
        return operator_settings.share(self.settings.choices.values, names)

    def peers(self):
        choices = self.settings.choices
        for kind, count in ("api", choices.apis), ("worker", choices.workers):
            for number in range(1, count + 1):
                yield f"{kind}-{number}=http://{LOOPBACK}:{self.settings.ports.of(kind, number)}"

    def threads(self):
        """A share of half the cores, because the other tiers run on the same machine. Fewer loops also handle more
        requests each time they wake up."""
        choices = self.settings.choices
        count = {"serve": choices.apis, "worker": choices.workers}[self.verb]
        return max(1, min(TIER_THREADS_MAX, len(os.sched_getaffinity(0)) // 2) // count)

    def command(self):
        return [binary(), self.verb, "--config", str(self.home / "armazem.toml")]

    def _get(self, target):
        """Returns the status and the text of the answer."""
        status, answer = calls.request(f"{LOOPBACK}:{self.port}", "GET", target, None, "", 5)
        return status, answer.decode("utf-8", "replace").strip()

    def problem(self):
        try:
            status, text = self._get("/health/ready")
        except OSError as error:
            return f"port {self.port}: {error}"
        return None if status == 200 else f"/health/ready: {status} {text[:2000]}"

    def note(self):
        with contextlib.suppress(OSError, ValueError):
            checks = json.loads(self._get("/health/ready?verbose")[1]).get("checks", [])
            if any(check["name"] == "cache" and check["status"] != "ok" for check in checks):
                return "ok, but the cache is off"
        return "ok"


class ArmazemTier(Tier):
    """All API processes, or all workers."""

    def __init__(self, settings, kind, count, sql):
        self.name = kind
        super().__init__(settings, [Process(settings, kind, number, sql) for number in range(1, count + 1)])
        self.sql = sql

    def surplus(self):
        """The processes beyond the chosen number: those of an earlier size, and the stand-in for a single API."""
        numbers = sorted(int(file.stem.rpartition("-")[2]) for file in self.settings.data.glob(f"pids/{self.name}-*.pid"))
        return [Process(self.settings, self.name, number, self.sql) for number in numbers if number > len(self.components)]

    def differences(self):
        return super().differences() | {part.name: ["beyond the chosen number"] for part in self.surplus() if part.running()}


class Migrate:
    """Runs `armazem migrate` at each start, before the other processes. It does not change existing tables and
    queues. Only its user may declare queues. It connects directly to the servers, so it need not wait for HAProxy's
    checks."""

    name = "migrate"

    def __init__(self, settings, sql):
        self.settings = settings
        self.sql = sql
        self.log = settings.data / "logs" / "migrate.log"

    def store_url(self) -> str:
        """The address in its file."""
        return self.sql.url()

    def write_settings(self) -> Path:
        config = self.settings.directory("migrate") / "armazem.toml"
        write_config(config, store=self.store_url(), queue=rabbitmq.url(self.settings, "armazem-admin"),
                     **operator_settings.share(self.settings.choices.values, operator_settings.OF_MIGRATE))
        return config

    def run(self):
        config = self.write_settings()
        environment = {**base_environment(), "ARMAZEM_STORE": self.sql.url()}
        with open(self.log, "ab") as log:
            try:
                done = subprocess.run([binary(), "migrate", "--config", str(config)], timeout=MIGRATE_SECONDS,
                                      stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, env=environment)
            except subprocess.TimeoutExpired:
                raise RuntimeError(f"armazem migrate did not end within {MIGRATE_SECONDS} s: see {self.log}") from None
        if done.returncode:
            tail = "\n".join(self.log.read_text(errors="replace").splitlines()[-10:])
            raise RuntimeError(f"armazem migrate failed with exit code {done.returncode}:\n{tail}")
