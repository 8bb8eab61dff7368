"""What a cluster remembers between two starts: its ports, its size, its SQL store, and its passwords.

Everything of a cluster lies under one directory:
    cluster.json        ports and sizes, chosen at the first start
    unchecked           exists until the check of the first start has passed
    server-path         CLUSTER_SERVER_PATH of the last start
    secrets/NAME        one password a file, random, mode 0600
    secrets/change.json exists during a change of the passwords
    pids/NAME.pid       pid and start time of what runs
    logs/NAME.log       what the program says; NAME.log.1 has the part before
    NAME/               configuration and data of one component
"""
from __future__ import annotations

import contextlib
import json
import os
import secrets
import shlex
import stat
import threading
from dataclasses import asdict, dataclass, field
from pathlib import Path

from cluster import operator_settings, ports
from cluster.archive import options as archive_options
from cluster.front import Front
from cluster.password_change import FINISHED, PasswordChange
from first_start.state import FirstStart

ROOT = Path(__file__).resolve().parents[2]
SYSTEM_DATA = Path("/var/lib/armazem-cluster")
BUNDLE = "bundle.json"  # in place of cluster.json on one of several machines
PASSWORD_BYTES = 24
CHANGE_FILE = "secrets/change.json"
PROCESSES = 3  # of each kind, APIs and workers
_secret_lock = threading.Lock()


def default_data():
    """./data-cluster of the checkout. For a checkout below /root, a directory that all users can reach: PostgreSQL
    refuses to run as root, and its user cannot enter /root."""
    here = ROOT / "data-cluster"
    if os.geteuid() == 0 and not here.exists() and not all(parent.stat().st_mode & 0o001 for parent in here.parents):
        return SYSTEM_DATA
    return here


@dataclass
class Choices:
    """The contents of cluster.json."""

    port_base: int
    port: int
    apis: int
    workers: int
    sql: str
    hosts: str = ""  # host names of NGINX besides localhost and addresses, separated by commas
    queue_when: str = ""  # of the API processes; empty: their default, 'always'
    redis_port: int = 0  # where HAProxy offers the Redis protocol of the API processes; 0: nowhere
    config: str = ""  # the operator's file of settings
    options: dict = field(default_factory=dict)  # the operator's settings from the command line
    values: dict = field(default_factory=dict)  # those in force, of both


class DataDirectory:
    """The permanent data of a deployment: its directories and passwords. It is a password_change.Logins."""

    def __init__(self, data):
        self.data = Path(data).absolute()

    def directory(self, name):
        path = self.data / name
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        return path

    def password_change(self) -> PasswordChange | None:
        try:
            return PasswordChange(**json.loads((self.data / CHANGE_FILE).read_text()))
        except FileNotFoundError:
            return None

    def record(self, change: PasswordChange) -> None:
        """It is on disk before anything follows it, because the servers will depend on its passwords."""
        folder = self.directory("secrets")
        write_private(self.data / CHANGE_FILE, json.dumps(asdict(change)))
        for name in change.new:
            write_private(folder / name, change.secret(name))
        for path in *folder.iterdir(), folder:
            descriptor = os.open(path, os.O_RDONLY)
            os.fsync(descriptor)
            os.close(descriptor)
        if change.completed == FINISHED:
            (self.data / CHANGE_FILE).unlink()

    def account(self, user: str) -> str:
        change = self.password_change()
        return change.account(user) if change else user

    def accepted(self, name: str) -> list[str]:
        change = self.password_change()
        return change.accepted(name) if change else [self.secret(name)]

    def secret(self, name: str) -> str:
        change = self.password_change()
        return change.secret(name) if change and name in change.new else self.stored_secret(name)

    def stored_secret(self, name: str) -> str:
        """The password with this name, created at its first use. Hexadecimal, so that URLs and six configuration
        languages accept it without quotes."""
        path = self.directory("secrets") / name
        with _secret_lock:  # tiers start in parallel and share some
            if not path.exists():
                write_private(path, secrets.token_hex(PASSWORD_BYTES))
        return path.read_text()


class Settings(DataDirectory):
    def __init__(self, data, choices):
        super().__init__(data)
        self.choices = choices
        self.ports = ports.Ports(choices.port_base, choices.port)

    @property
    def front(self):
        return Front(self.choices.values)

    def fixed_while_running(self):
        """{option: value} of what only a stopped cluster can change."""
        choices = self.choices
        return {"--port": choices.port, "--port-base": choices.port_base, "--redis-port": choices.redis_port,
                "--sql": choices.sql, "--listen": self.front.listen}

    def archive(self):
        return archive_options.place_of(self.choices.values)

    @staticmethod
    def file_of(data):
        return Path(data).absolute() / "cluster.json"

    @classmethod
    def load(cls, data):
        """None if nothing was ever started there."""
        try:
            choices = Choices(**json.loads(cls.file_of(data).read_text()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise ValueError(f"{cls.file_of(data)} is damaged ({error}); correct it, or bring back a copy.") from None
        if choices.sql == "postgres":  # the name of 'single' before there was 'patroni'
            choices.sql = "single"
        choices.values = operator_settings.migrated(choices.values)
        return cls(data, choices)

    @classmethod
    def make(cls, data, *, free_ports=False, port_base=None, port=None, apis=None, workers=None, sql=None, hosts=None,
             queue_when=None, redis_port=None, options=None):
        """Given options have priority, then saved ones, then the defaults."""
        if (Path(data) / BUNDLE).exists():
            raise ValueError(f"{data} is one machine of a larger cluster; use armazem-cluster, or another --data.")
        before = cls.load(data)
        known = before.choices if before else None
        if known is None:
            if free_ports and port_base is None:
                port_base = ports.pick_base(apis or 3, workers or 3)
                port = port if port is not None else port_base
            known = Choices(ports.DEFAULT_BASE, ports.DEFAULT_NGINX, PROCESSES, PROCESSES, "patroni")
        given = {"port_base": port_base, "port": port, "apis": apis, "workers": workers, "sql": sql, "hosts": hosts,
                 "queue_when": "" if queue_when == "always" else queue_when, "redis_port": redis_port}
        if before and sql not in (None, known.sql) and not FirstStart(before.data).has_failed():
            raise ValueError(f"{data} holds a {known.sql} store; use another --data for {sql}")
        given = {name: value for name, value in given.items() if value is not None}
        made = cls(data, Choices(**{**asdict(known), **given}))
        if redis_port == ports.FROM_BASE:
            made.choices.redis_port = made.ports.of("haproxy-resp")
        made.ports.require_apart(made.choices.redis_port)
        take_settings(made.choices, options or {})
        archive_options.require_patroni(made.choices.values, made.choices.sql)
        return made

    def save(self):
        self.make_directories()
        write_private(self.file_of(self.data), text_of(self.choices))

    def is_default(self):
        return self.data == default_data().absolute()

    def stop_command(self):
        return "./stop.sh" if self.is_default() else f"./stop.sh --data {shlex.quote(str(self.data))}"

    def make_directories(self):
        # If root starts it, PostgreSQL's user must reach its own directory. It may pass through this one, but not read
        # it.
        self.data.mkdir(parents=True, exist_ok=True)
        self.data.chmod(0o711 if os.geteuid() == 0 else 0o700)
        for name in ("secrets", "pids", "logs"):
            self.directory(name)


def wanted_values(choices):
    return operator_settings.chosen(choices.config, choices.options)


def take_settings(choices, given):
    """Adds the operator's new options to the saved ones, reads the operator's file, and checks the result."""
    choices.config, choices.options = operator_settings.update(choices.config, choices.options, given)
    choices.values = wanted_values(choices)
    Front(choices.values).check(choices.redis_port)
    archive_options.place_of(choices.values)


def changed(before, after):
    """The names whose values differ between two dictionaries."""
    return sorted(name for name in before | after if before.get(name) != after.get(name))


def text_of(choices):
    """Omits empty values. After a downgrade, the previous version would refuse names that it does not know."""
    return json.dumps({name: value for name, value in asdict(choices).items() if value}, indent=2) + "\n"


def owner_of(folder: Path) -> tuple[int, int] | None:
    """Returns the `owner` for a file that root writes into another user's folder."""
    return (folder.stat().st_uid, folder.stat().st_gid) if os.geteuid() == 0 else None


def _is_private_file_with(path: Path, content: bytes, owner: tuple[int, int] | None) -> bool:
    with contextlib.suppress(OSError), open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
        found = os.fstat(file.fileno())
        is_private = found.st_mode == stat.S_IFREG | 0o600 and owner in (None, (found.st_uid, found.st_gid))
        return is_private and file.read(len(content) + 1) == content
    return False


def write_private(path, text, owner=None):
    """Writes the file completely or not at all. Other users can never read it, not even before a chmod. The
    directory may belong to another user, who must not redirect the write to another file. `owner` is
    (user, group), for a file that a running process reads at once. An unchanged file needs no room on the disk."""
    content = text if isinstance(text, bytes) else text.encode("utf-8", "surrogateescape")
    if _is_private_file_with(path, content, owner):
        return
    temporary = path.with_name(path.name + ".new")
    temporary.unlink(missing_ok=True)
    with open(temporary, "wb", opener=lambda name, flags: os.open(name, flags | os.O_EXCL | os.O_NOFOLLOW, 0o600)) as file:
        file.write(content)
        if owner:
            os.fchown(file.fileno(), *owner)
    temporary.replace(path)
