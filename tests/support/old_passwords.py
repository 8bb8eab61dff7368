"""Tries each inner password of a cluster at the server that checks it."""

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from cluster import resp
from cluster.guard import calls
from cluster.guard.session import Session
from cluster.password_change import OF_PROCESSES, OF_SERVERS, TWIN_SUFFIX
from support.wait import SCALE

SECONDS = 20 * SCALE
USERS = {"postgres-replication": "replicator", "rabbitmq-admin": "armazem-admin", "etcd": "root"}


def passwords_in(secrets: Path) -> dict[str, str]:
    return {name: (secrets / name).read_text() for name in (*OF_PROCESSES, *OF_SERVERS)}


def reached_step(secrets: Path) -> int:
    try:
        return int(json.loads((secrets / "change.json").read_text())["step"])
    except FileNotFoundError:
        return 0


def postgres(address: str, user: str, password: str) -> bool:
    session = Session(address, user, password, "postgres")
    try:
        return bool(session.rows("SELECT 1", seconds=SECONDS))
    except OSError as error:
        assert "password authentication failed" in str(error)
        return False
    finally:
        session.close()


def redis(address: str, user: str, password: str) -> bool:
    host, port = address.split(":")
    try:
        resp.Connection(host, int(port), user, password, SECONDS).close()
    except resp.Refused as error:
        assert "WRONGPASS" in str(error)
        return False
    return True


def rabbitmq(address: str, user: str, password: str) -> bool:
    login = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
    status, answer = calls.request(address, "GET", "/api/whoami", None, login, SECONDS)
    return status == 200 or b"Not management user" in answer


def etcd(address: str, user: str, password: str) -> bool:
    body = {"name": user, "password": password}
    return calls.request(address, "POST", "/v3/auth/authenticate", body, "", SECONDS)[0] == 200


def patroni(address: str, _user: str, password: str) -> bool:
    return calls.request(address, "POST", "/reload", {}, calls.Patroni(address, password).login, SECONDS)[0] == 202


LOGINS = {"postgres": postgres, "redis": redis, "rabbitmq": rabbitmq, "etcd": etcd, "patroni": patroni}


@dataclass
class Servers:
    addresses: dict[str, list[str]]  # They are HOST:PORT of all nodes, for each name of LOGINS.
    takes_cookie: Callable[[str], bool]

    def accept(self, passwords: dict[str, str], suffix: str = "") -> dict[str, bool]:
        found = {}
        for name, password in passwords.items():
            kind, _, user = name.partition("-")
            for address in self.addresses.get(kind, []) if not (suffix and kind == "patroni") else []:
                found[f"{name} at {address}"] = LOGINS[kind](address, USERS.get(name, user) + suffix, password)
        return found

    def assert_changed(self, old: dict[str, str], new: dict[str, str]) -> None:
        accepted = self.accept(new)
        assert accepted == dict.fromkeys(accepted, True)
        assert self.accept(old) == dict.fromkeys(accepted, False)
        assert not any(self.accept(new, TWIN_SUFFIX).values())
        assert self.takes_cookie(new["erlang-cookie"]) and not self.takes_cookie(old["erlang-cookie"])
        print(f"{len(accepted) + 1} logins work with the new passwords, and none with the old ones")
