"""What a deployment remembers between two starts, all under one directory, ./data-docker:

    deployment.json     ports, network, sizes, store, images
    unchecked           exists until the check of the first start has passed
    secrets/NAME        one password a file, random, mode 0600
    config/SERVICE/     what Compose mounts into the service
    SERVICE/            its data
    compose.env         the variables of compose.yaml, for calling Compose by hand
"""
import ipaddress
import json
import os
import re
import shutil
import subprocess
from dataclasses import asdict, dataclass, field
from pathlib import Path

from cluster import operator_settings
from cluster.archive import options as archive_options
from cluster.broker_disks import BrokerDisks, Disk
from cluster.front import Front, bracketed
from cluster.settings import ROOT, DataDirectory, take_settings, text_of, write_private
from first_start.state import FirstStart

REDIS = [f"redis-{number}" for number in range(1, 7)]
RABBITMQ = [f"rabbitmq-{number}" for number in range(1, 4)]
COCKROACH = [f"cockroach-{number}" for number in range(1, 4)]
ETCD = [f"etcd-{number}" for number in range(1, 4)]
PATRONI = [f"postgres-{number}" for number in range(1, 4)]
STORES = {"postgres": ["postgres", "postgres-roles"],
          "patroni": [*ETCD, "etcd-password", *PATRONI, "patroni-roles"],
          "cockroach": ["cockroach-certificates", "cockroach-cluster", *COCKROACH]}
ONE_SHOTS = ("setup", "setup-brokers", "migrate", "redis-cluster",
             "postgres-roles", "etcd-password", "patroni-roles", "cockroach-certificates", "cockroach-cluster")

# If root starts the system, its containers run as this user. Otherwise they run as the user who starts it.
CONTAINER_ID = 10001


def default_data():
    return ROOT / "data-docker"


@dataclass
class Choices:
    port: int = 8000
    rabbitmq_console: int = 15672
    cockroach_console: int = 8080
    net: str = ""
    store: str = "patroni"
    apis: int = 3
    workers: int = 3
    hosts: str = ""  # host names of NGINX besides localhost and addresses, separated by commas
    redis_port: int = 0  # of the Redis protocol; 0: none
    images: str = str(ROOT / "deploy/images.env")
    config: str = ""  # the operator's file of settings
    options: dict = field(default_factory=dict)  # the operator's settings from the command line
    values: dict = field(default_factory=dict)  # those in force, of both


class Deployment(DataDirectory):
    def __init__(self, data, choices):
        super().__init__(data)
        self.choices = choices

    @property
    def front(self):
        return Front(self.choices.values)

    @staticmethod
    def file_of(data):
        return Path(data).absolute() / "deployment.json"

    @classmethod
    def load(cls, data):
        """None if nothing was ever started there."""
        try:
            choices = Choices(**json.loads(cls.file_of(data).read_text()))
        except FileNotFoundError:
            return None
        choices.values = operator_settings.migrated(choices.values)
        return cls(data, choices)

    @classmethod
    def make(cls, data, options=None, **given):
        """Given options have priority, then saved ones, then the defaults."""
        before = cls.load(data)
        given = {name: value for name, value in given.items() if value is not None}
        if before and given.get("store", before.choices.store) != before.choices.store and not before.may_change_store():
            raise ValueError(f"{data} holds a {before.choices.store} store; use another --data for {given['store']}")
        choices = Choices(**{**asdict(before.choices if before else Choices()), **given})
        take_settings(choices, options or {})
        archive_options.require_patroni(choices.values, choices.store)
        return cls(data, choices)

    def fixed_while_running(self):
        """{option: value} of what only a stopped system can change, because Docker fixes ports and mounts."""
        choices = self.choices
        return {"--port": choices.port, "--redis-port": choices.redis_port, "--listen": self.front.listen,
                "--rabbitmq-console": choices.rabbitmq_console, "--cockroach-console": choices.cockroach_console,
                "--images": choices.images, "--archive": choices.values.get(archive_options.ARCHIVE)}

    def is_new(self):
        """No container was ever started here. The choices may be saved, if the image could not be built."""
        return not (self.data / "config").exists()

    def may_change_store(self):
        return self.is_new() or FirstStart(self.data).has_failed()

    def save(self):
        self.data.mkdir(mode=0o755, parents=True, exist_ok=True)
        write_private(self.file_of(self.data), text_of(self.choices))

    @property
    def project(self):
        """Compose's project name: one per directory, so several systems can run on one machine."""
        return "armazem" if self.data == default_data().absolute() else re.sub(r"[^a-z0-9_-]", "-", f"armazem-{self.data.name}".lower())

    def address(self, number):
        return f"{self.choices.net}.{number}"

    def user(self):
        identity = CONTAINER_ID if os.geteuid() == 0 else os.geteuid()
        return identity, CONTAINER_ID if os.geteuid() == 0 else os.getegid()

    def services(self):
        return ["nginx", "haproxy", "api", "worker", "migrate", "redis-cluster", *REDIS, *RABBITMQ, *STORES[self.choices.store]]

    def broker_disks(self):
        return BrokerDisks([Disk(name, f"rabbit@{name}", self.data / name / "mnesia") for name in RABBITMQ], self.data / "rabbitmq-founded")

    def images(self):
        """{'REDIS_IMAGE': 'redis:…', …} from the chosen file."""
        lines = [line.split("=", 1) for line in Path(self.choices.images).read_text().splitlines() if "=" in line and not line.startswith("#")]
        return {name.strip(): value.strip() for name, value in lines}

    def variables(self):
        choices = self.choices
        user, group = self.user()
        additions, optional = [choices.store] * (choices.store != "patroni") + ["folder"], {}
        if choices.redis_port:
            additions.append("redis-port")
            optional["REDIS_PROTOCOL_PORT"] = str(choices.redis_port)
        archive = choices.values.get(archive_options.ARCHIVE, "")
        if archive.startswith("s3://"):
            additions.append("archive-bucket")
        elif archive_options.is_set(choices.values):
            additions.append("archive-directory")
            optional["ARCHIVE_DIRECTORY"] = archive
        files = [ROOT / "compose.yaml", *(ROOT / f"deploy/compose/{name}.yaml" for name in additions)]
        return {
            **self.images(), "ARMAZEM_IMAGE": f"{self.project}-server", "PATRONI_IMAGE": f"{self.project}-patroni",
            "ARMAZEM_USER": f"{user}:{group}", "ARMAZEM_DATA": str(self.data), "DATA_PREFIX": f"{self.data}/",
            "CONFIG_PREFIX": f"{self.data}/config/", "COCKROACH_PREFIX": f"{self.data}/cockroach/",
            "ARMAZEM_NET": choices.net, "ARMAZEM_PORT": str(choices.port), "RABBITMQ_CONSOLE_PORT": str(choices.rabbitmq_console),
            "COCKROACH_CONSOLE_PORT": str(choices.cockroach_console), "APIS": str(choices.apis), "WORKERS": str(choices.workers),
            "COMPOSE_PROJECT_NAME": self.project, "COMPOSE_FILE": os.pathsep.join(map(str, files)),
            "FRONT_ADDRESS": bracketed(self.front.listen), **optional,
        }


def free_net():
    """The first three numbers of a private /24 network that neither Docker nor this machine uses."""
    taken = [ipaddress.ip_network(text, strict=False) for text in _taken()]
    for third in range(64, 256):
        net = ipaddress.ip_network(f"10.213.{third}.0/24")
        if not any(net.overlaps(other) for other in taken if other.version == 4):
            return f"10.213.{third}"
    raise RuntimeError("no free network: docker network prune may help")


def _taken():
    identifiers = subprocess.run(["docker", "network", "ls", "-q"], capture_output=True, text=True, timeout=30, check=True).stdout.split()
    if identifiers:
        shown = subprocess.run(["docker", "network", "inspect", *identifiers], capture_output=True, text=True, timeout=30, check=True).stdout
        for network in json.loads(shown):
            yield from (part["Subnet"] for part in (network.get("IPAM") or {}).get("Config") or [])
    if shutil.which("ip") is None:  # as on macOS
        return
    routes = subprocess.run(["ip", "-o", "-4", "route"], capture_output=True, text=True, timeout=10)
    yield from (line.split()[0] for line in routes.stdout.splitlines() if "/" in line.split()[0])
