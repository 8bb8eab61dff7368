"""What the duties know of their node. All of it comes from patroni.yml."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import yaml

from .calls import Etcd, Patroni
from .session import Session

LEADER_KEY = "/service/armazem/leader"


class Node:
    def __init__(self, config_file: Path, own_etcd: str) -> None:
        self.config_file = config_file
        self.config_text = config_file.read_text("utf-8")
        # This loader keeps all values as text. A hexadecimal password may look like a number.
        config = yaml.load(self.config_text, yaml.BaseLoader)
        rest, etcd, postgres = config["restapi"], config["etcd3"], config["postgresql"]
        self.name: str = config["name"]
        self.patroni = Patroni(rest["connect_address"], rest["authentication"]["password"])
        login = etcd["password"], etcd["username"]
        self.own_etcd = Etcd(own_etcd, *login)
        self.other_etcd = [Etcd(host, *login) for host in etcd["hosts"].split(",") if host != own_etcd]
        self.database = Path(postgres["data_dir"])
        self.programs = Path(postgres["bin_dir"])
        self._address: str = postgres["connect_address"]
        self._superuser = postgres["authentication"]["superuser"]

    def session(self, address: str = "", database: str = "postgres") -> Session:
        """As the superuser, by default with this node."""
        return Session(address or self._address, self._superuser["username"], self._superuser["password"], database)

    def member(self, role: str) -> dict[str, Any] | None:
        """The 'leader' or the 'sync_standby', as etcd has it: {name, host, port, api_url, …}."""
        return next((each for each in self.patroni.get("/cluster")["members"] if each["role"] == role), None)

    def successor(self) -> dict[str, Any] | None:
        """Returns the synchronous standby, if this node is the leader and Patroni is not paused."""
        cluster = self.patroni.get("/cluster")
        roles = {member["role"]: member for member in cluster.get("members", [])}
        if cluster.get("pause") or roles.get("leader", {}).get("name") != self.name:
            return None
        return roles.get("sync_standby")

    def free_bytes(self) -> int:
        disk = os.statvfs(self.database)
        return disk.f_bavail * disk.f_frsize
