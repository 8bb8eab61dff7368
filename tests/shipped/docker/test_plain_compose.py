"""`docker compose up` in a fresh copy of the project, as a user of the group docker, in a folder with a space."""

import contextlib
import json
import os
import re
import secrets
import shlex
import shutil
import subprocess

import pytest

from containers.layout import ONE_SHOTS, PATRONI, free_net
from docker_engine import ROOT, docker
from docker_stack import HEAL_SECONDS, SCRIPT_SECONDS, free_ports
from support.client import Client
from support.cluster_view import converged
from support.resp import RespConnection
from support.scratch import scratch_directory
from support.wait import until
from support.workload import ACKNOWLEDGED, Workload

pytestmark = pytest.mark.slow
USER = 54321
GUIDE = (ROOT / "docs/cluster/containers.md").read_text()


class Clone:
    def __init__(self, folder, images):
        self.folder, self.name = folder / "my clone", f"plain-{secrets.token_hex(3)}"
        for file in subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")[:-1]:
            (self.folder / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / file, self.folder / file)
        self.port, self.redis_port, console = free_ports(3)
        self.front = "127.0.0.1", self.port
        ports = {"ARMAZEM_PORT": self.port, "REDIS_PROTOCOL_PORT": self.redis_port, "RABBITMQ_CONSOLE_PORT": console}
        variables = {**images, **ports, "COMPOSE_PROJECT_NAME": self.name, "ARMAZEM_NET": free_net()}
        (self.folder / ".env").write_text("".join(f"{name}={value}\n" for name, value in variables.items()))
        # This image has the objects of compiler_cache.py.
        tools = {"services": {"api": {"build": {"args": {"TOOLS": f"armazem-test/tools:{os.getpid()}"}}}}}
        (self.folder / "compose.override.yaml").write_text(json.dumps(tools))
        self.user = {}
        if os.geteuid() == 0:
            subprocess.run(["chown", "-R", str(USER), folder], check=True)
            self.user = {"user": USER, "group": USER, "extra_groups": ["docker"]}

    def type(self, line):
        environment = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": str(self.folder.parent)}
        options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True, "timeout": SCRIPT_SECONDS}
        done = subprocess.run(line, shell=True, cwd=self.folder, env=environment, check=False, **options, **self.user)
        assert done.returncode == 0, f"{line}\n{done.stdout[-2000:]}\n{done.stderr[-3000:]}"
        return done.stdout

    def do(self, task):
        return self.type(re.search(rf"\| {task}.*? \| `(.*)` \|", GUIDE)[1])

    def up(self):
        self.type("docker compose up -d --wait")

    def containers(self):
        """{name: time of its start}"""
        found = json.loads(docker("inspect", *self.type("docker compose ps -q").split()).stdout)
        return {one["Name"].removeprefix(f"/{self.name}-"): one["State"]["StartedAt"] for one in found}

    def primary(self):
        ask = ("bash", "/etc/armazem/health.sh", "8008", "/primary")
        return next(n for n in PATRONI if not docker("exec", f"{self.name}-{n}-1", *ask, check=False).returncode)


@pytest.fixture(scope="module")
def clone(images):
    with scratch_directory() as folder:
        made = Clone(folder, images)
        try:
            made.up()
            yield made
        finally:
            made.type("docker compose down --volumes")
            built = [f"{made.name}-{image}" for image in ("server", "patroni", "setup")]
            docker("image", "rm", "--no-prune", *built, check=False)


def test_it_is_the_whole_system_and_another_up_changes_nothing(clone):
    before = clone.containers()
    kinds = [name.partition("-")[0] for name in before]
    counts = {"nginx": 1, "api": 3, "redis": 6, "rabbitmq": 3, "worker": 3, "haproxy": 1, "postgres": 3, "etcd": 3}
    assert {kind: kinds.count(kind) for kind in kinds} == counts
    with contextlib.closing(Client(clone.front)) as client:
        body, headers = b'{"key":"exemplo","value":"valor123"}', {"Content-Type": "application/json"}
        assert client.request("PUT", "/store", headers=headers, body=body).status == 201
        assert json.loads(client.get("exemplo").body) == {"value": "valor123"}
        with RespConnection(("127.0.0.1", clone.redis_port)) as redis:
            assert redis("GET", "exemplo") == b"valor123"
        assert [client.delete("exemplo").status, client.get("exemplo").status] == [204, 404]
        assert client.request("GET", "/swagger-ui/index.html").status == 200
    password = clone.do("read the console's password")
    clone.up()
    assert clone.containers() == before and clone.do("read the console's password") == password
    clone.do("ask whether the next failure is survived")


def test_it_has_only_loopback_ports_and_nothing_of_the_host(clone):
    for one in json.loads(docker("inspect", *clone.type("docker compose ps -aq").split()).stdout):
        ports = [port for bound in (one["HostConfig"]["PortBindings"] or {}).values() for port in bound]
        assert {port["HostIp"] for port in ports} <= {"127.0.0.1"}
        assert {mount["Type"] for mount in one["Mounts"]} <= {"volume"}
        is_setup = one["Config"]["Labels"]["com.docker.compose.service"] in ONE_SHOTS[:2]
        assert one["Config"]["User"] == ("0:0" if is_setup else "10001:10001")


def test_the_backup_has_the_data(clone):
    clone.do("back up PostgreSQL")
    listed = clone.type("docker compose exec -T postgres-1 pg_restore --file=- < monday.dump")
    assert "COPY public.armazem_records" in listed


def test_cockroach_is_one_choice_away(clone):
    files = re.search(r"`(compose.yaml:\S+)`", GUIDE)[1]
    services = json.loads(clone.type(f"COMPOSE_FILE={shlex.quote(files)} docker compose config --format json"))
    assert {"cockroach-1", "cockroach-2", "cockroach-3"} <= services["services"].keys()
    assert not services["services"].keys() & set(PATRONI)


def test_no_write_is_lost_by_kills_and_by_down_and_up(clone):
    def await_writes():
        wanted = load.count("PUT", ACKNOWLEDGED) + 30
        until(lambda: load.count("PUT", ACKNOWLEDGED) >= wanted, HEAL_SECONDS, "writes")

    with Workload(clone.front, writers=2, keys_each=10, prefix="plain") as load:
        for service in "api", "worker", "redis-1", "rabbitmq-1", "etcd-1", "haproxy", "nginx", clone.primary():
            await_writes()
            docker("kill", f"{clone.name}-{service}-1")
            if service not in ("haproxy", "nginx"):
                await_writes()
            docker("start", f"{clone.name}-{service}-1")
        clone.up()
        await_writes()
    print(f"PUT {load.statuses('PUT')}")
    assert load.violations == []
    clone.type("docker compose down")
    docker("volume", "rm", f"{clone.name}_rabbitmq-1")  # The founder of the brokers' cluster must now join the others.
    clone.up()
    converged(load, clone.front, HEAL_SECONDS)
    clone.do("ask whether the next failure is survived")
