"""A bundle is one file with all that a machine needs: the list of machines, settings, passwords and certificates.

The operator's folder keeps what must stay the same when bundles are made again:

    NAME.bundle      for each machine
    ca.pem           the authority that clients trust
    haproxy.cfg      one address for the clients of a computer that runs HAProxy with it
    keys.jsonl       the API keys, unless the operator has another file; api-key is the first of them
    numbers.json     the number of each machine
    secrets/         passwords, and the keys of the certificates
"""

from __future__ import annotations

import contextlib
import json
import subprocess
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from cluster import operator_settings, sessions, settings_file
from cluster.archive import options as archive
from cluster.armazem import binary
from cluster.component import base_environment
from cluster.front import Front
from cluster.guard.archive.repository import SETTINGS_FILE
from cluster.machines import client_proxy
from cluster.machines import plan as plans
from cluster.machines.certificates import Authority
from cluster.machines.hosts import FLOATING_ADDRESS, THREADS_MAX, Host
from cluster.password_change import OF_PROCESSES, OF_SERVERS
from cluster.settings import DataDirectory, write_private
from first_start.check import PREFIX

FORMAT = 1
AUTHORITY, LINK, FRONT, KEYS = "ca.pem", "link.pem", "front.pem", "keys.jsonl"
PASSWORD = "redis.password"
# In 0.6.0, each of the first also set the second. Later bundles name both, so that the two can be told apart.
ONCE_COUPLED = {"store-timeout": "redis-store-timeout", "script-time": "script-time-between-commands"}
OWN_KEY, OWN_KEYS = "own-api-key", "own-keys.jsonl"


@dataclass
class Bundle:
    name: str
    hosts: list[Host]
    ports: dict[str, int]
    host_names: str
    queue_when: str
    values: dict[str, str]
    secrets: dict[str, str]
    files: dict[str, str]
    made_at: str  # in UTC, so that later ones sort later

    @property
    def host(self) -> Host:
        return next(host for host in self.hosts if host.name == self.name)

    def passwords(self) -> dict[str, str]:
        return {name: secret for name, secret in self.secrets.items() if name != OWN_KEY}

    def text(self) -> str:
        return json.dumps({"format": FORMAT, **asdict(self)}, indent=1) + "\n"

    @classmethod
    def read(cls, file: Path) -> Bundle:
        try:
            fields = json.loads(file.read_bytes())
            written_as = fields.pop("format")
            if written_as == FORMAT:
                values = operator_settings.migrated(fields["values"], FLOATING_ADDRESS)
                fields["values"] = {second: values[first] for first, second in ONCE_COUPLED.items() if first in values}
                fields["values"] |= values
                return cls(**{**fields, "hosts": [Host(**host) for host in fields["hosts"]]})
        except OSError as error:
            raise ValueError(f"{file} cannot be read: {error.strerror}.") from None
        except (ValueError, TypeError, KeyError, AttributeError):
            raise ValueError(f"{file} is no bundle, or is damaged; 'armazem-cluster bundle' makes them.") from None
        raise ValueError(f"{file} is from a newer version of Armazém; upgrade this machine's package first.")


def create_key(keys: Path, shown: Path, *options: str) -> None:
    command = [binary(), "keys", "create", "--keys", str(keys), *options]
    done = subprocess.run(command, env=base_environment(), capture_output=True, text=True, timeout=60, check=False)
    if done.returncode:
        raise RuntimeError(done.stderr.strip())
    write_private(shown, done.stdout)


def api_keys(folder: DataDirectory, plan: plans.Plan) -> str:
    """The operator's, and one for the console's figures and the check of the first start."""
    own, keys = folder.directory("secrets") / OWN_KEYS, Path(plan.values.get("keys", folder.data / KEYS))
    if not own.with_name(OWN_KEY).exists():
        scopes = "--allow", "metrics", "--scope", f"read,write,delete:{PREFIX}"
        create_key(own, own.with_name(OWN_KEY), *scopes, "--note", "the cluster itself")
    if not keys.exists():
        create_key(keys, folder.data / "api-key", "--allow", "read,write,delete,metrics,admin,script")
    elif complaint := operator_settings.complaint_of_program(binary(), {"keys": str(keys)}):
        raise ValueError(complaint)
    return "".join(f"{line}\n" for file in (own, keys) for line in settings_file.text_of(file).splitlines() if line)


def earlier_numbers(out: Path) -> dict[str, int]:
    try:
        return dict(json.loads((out / "numbers.json").read_text()))
    except FileNotFoundError:
        if out.exists() and any(out.iterdir()):
            raise ValueError(f"{out} has other files; choose an empty folder with --out.") from None
        return {}


def sessions_of(cluster: plans.Plan | Bundle) -> sessions.Sessions:
    """The cores of the machines are unknown here, so each process counts with its most threads."""
    threads = {f"{verb}-{host.number}": most for host in cluster.hosts for verb, most in THREADS_MAX.items()}
    return sessions.of_processes(cluster.values, threads, THREADS_MAX["serve"], has_stand_in=False)


def make(file: Path, out: Path, new_passwords: bool = False) -> list[tuple[Host, Path]]:
    before = earlier_numbers(out)
    plan = plans.read(file, before)
    saved: sessions.Sessions = {}
    for name in before:
        with contextlib.suppress(ValueError):  # The operator may have moved it to its machine.
            saved = sessions_of(Bundle.read(out / f"{name}.bundle"))
    sessions.require_room(sessions_of(plan), saved)
    out.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_private(out / "numbers.json", json.dumps({host.name: host.number for host in plan.hosts}))
    folder = DataDirectory(out)
    if new_passwords:  # Each is made again at its first use.
        for name in OWN_KEY, OWN_KEYS, *OF_PROCESSES, *OF_SERVERS:
            (folder.directory("secrets") / name).unlink(missing_ok=True)
    authority = Authority(folder.directory("secrets"))
    write_private(out / AUTHORITY, authority.certificate())
    write_private(out / "haproxy.cfg", client_proxy.configuration(plan))
    shared = {AUTHORITY: authority.certificate(), KEYS: api_keys(folder, plan)}
    if password_file := plan.values.get(operator_settings.PASSWORD_FILE):
        shared[PASSWORD] = operator_settings.password_in(Path(password_file))
    values = {name: value for name, value in plan.values.items() if name not in operator_settings.FILES}
    values = {second: "auto" for first, second in ONCE_COUPLED.items() if first in values} | values
    made, now = [], time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
    for host in plan.hosts:
        files = {**shared, LINK: authority.for_link(host)}
        if "tls-certificate" in plan.values:
            files[FRONT] = Front(plan.values).pem()
        elif plan.tls:
            known_as = list(filter(None, plan.host_names.split(",")))
            files[FRONT] = authority.for_clients(host, known_as, values.get(FLOATING_ADDRESS, ""))
        if host.has_servers and archive.ARCHIVE in values:
            files[SETTINGS_FILE] = archive.text_of(archive.place_of(plan.values))
        names = (OWN_KEY, *OF_PROCESSES, *OF_SERVERS * host.has_servers)
        secrets = {name: folder.secret(name).strip() for name in names}
        bundle = Bundle(
            host.name, plan.hosts, plan.ports, plan.host_names, plan.queue_when, values, secrets, files, now
        )
        made.append((host, out / f"{host.name}.bundle"))
        write_private(made[-1][1], bundle.text())
    for name in before.keys() - {host.name for host in plan.hosts}:
        (out / f"{name}.bundle").unlink(missing_ok=True)
    return made
