"""A reader follows "Copy from a running Redis" with Compose. Only the images and a port are the test's."""

import json
import os
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from applications.endpoint import Endpoint
from applications.three_queues import ThreeQueues
from docker_engine import docker
from docker_stack import SCRIPT_SECONDS, free_ports
from support import minio
from support.manual import block_of
from support.replace_page import PASSWORD, block, span
from support.resp import RespConnection
from support.server import ROOT
from support.wait import until


@pytest.fixture(scope="module")
def image(images: dict[str, str]) -> Iterator[str]:
    name = f"armazem-test-{secrets.token_hex(3)}"
    line = block("docker build").replace("-t armazem", f"-t {name}")
    subprocess.run(line, shell=True, cwd=ROOT, check=True, timeout=SCRIPT_SECONDS)
    yield name
    docker("image", "rm", "--no-prune", name)


class Project:
    def __init__(self, folder: Path, image: str, redis_image: str) -> None:
        self.folder, self.redis_image = folder, redis_image
        self.ours = block("services:").replace("image: armazem", f"image: {image}")
        self.variables = {**os.environ, "COMPOSE_PROJECT_NAME": f"replace{secrets.token_hex(3)}"}
        self.ports = dict(zip(("redis", "valkey"), free_ports(2), strict=True))
        (folder / ".env").write_text(f"REDIS_PASSWORD={PASSWORD}\n")

    def write(self, text: str, real_redis: str = "") -> None:
        """`real_redis` names one more service."""
        if real_redis:
            command = f"redis-server --dir /tmp --maxmemory 64mb --requirepass {PASSWORD}"
            service = f"  {real_redis}:\n    image: {self.redis_image}\n    command: {command}\n"
            text = text.replace("services:\n", f"services:\n{service}")
        for name, port in self.ports.items():
            text = text.replace(f"  {name}:\n", f'  {name}:\n    ports: ["127.0.0.1:{port}:6379"]\n')
        (self.folder / "compose.yaml").write_text(text)

    def type(self, lines: str) -> str:
        lines = lines.replace("compose exec", "compose exec -T")  # There is no terminal.
        command = ["sh", "-ec", lines]
        return subprocess.check_output(command, cwd=self.folder, env=self.variables, text=True, timeout=SCRIPT_SECONDS)

    def until_healthy(self, lines: str) -> None:
        self.type(lines)
        until(lambda: "(healthy)" in self.type("docker compose ps"), 120, "health", 1)

    def endpoint(self, service: str) -> Endpoint:
        return Endpoint("127.0.0.1", self.ports[service], PASSWORD)

    def start_real_redis(self, service: str) -> None:
        self.type(f"docker compose up -d {service}")
        until(lambda: "Ready to accept" in self.type(f"docker compose logs {service}"), 120, service, 1)


@pytest.fixture
def project(tmp_path: Path, image: str, images: dict[str, str]) -> Iterator[Project]:
    made = Project(tmp_path, image, images["REDIS_IMAGE"])
    made.write(made.ours)
    yield made
    made.type("docker compose down --volumes --remove-orphans")


def test_the_service_is_the_same_everywhere() -> None:
    assert block("services:") in (ROOT / "deploy/compose.single.yaml").read_text("utf-8")


def test_in_across_a_restart_and_back(project: Project, tmp_path: Path) -> None:
    queues, redis = ThreeQueues(tmp_path), project.endpoint("redis")
    project.write(project.ours.replace("  redis:", "  armazem:"), real_redis="redis")
    project.start_real_redis("redis")
    queues.add(redis)
    project.type(block("up -d armazem"))

    project.write(project.ours)
    project.until_healthy(span("docker compose up"))
    queues.prove(redis, lambda: project.until_healthy("docker compose kill; docker compose up -d --force-recreate"))
    assert PASSWORD not in project.type("docker compose logs; docker compose top")

    queues.add(redis)
    project.write(project.ours, real_redis="valkey")
    project.start_real_redis("valkey")
    project.type(block("redis://valkey"))
    queues.finish(project.endpoint("valkey"))


def test_a_secret(project: Project, tmp_path: Path) -> None:
    (tmp_path / "password").write_text(f"{PASSWORD}\n")
    (tmp_path / "password").chmod(0o644)
    text = re.sub(r"ARMAZEM_REDIS_PASSWORD:.*", span("ARMAZEM_REDIS_PASSWORD_FILE:"), project.ours)
    text = text.replace("    environment:\n", "    secrets: [redis-password]\n    environment:\n")
    project.write(text + "secrets: {redis-password: {file: password}}")
    project.until_healthy(span("docker compose up"))
    project.type("docker compose exec redis armazem put a b")
    with RespConnection(("127.0.0.1", project.ports["redis"])) as redis:
        assert redis("GET", "a").text.startswith("NOAUTH")
        assert [redis("AUTH", PASSWORD), redis("GET", "a")] == ["OK", b"b"]


def test_no_password(project: Project) -> None:
    project.write(re.sub(r"ARMAZEM_REDIS_PASSWORD:.*", span("ARMAZEM_WITHOUT_KEYS"), project.ours))
    project.until_healthy(span("docker compose up"))
    with RespConnection(("127.0.0.1", project.ports["redis"])) as redis:
        assert redis("SET", "a", "b") == "OK"


def start_with_archive(project: Project, image: str) -> None:
    storage = {
        "image": image,
        "entrypoint": ["sh", "-c", "mkdir -p /tmp/data/bucket && HOME=/tmp exec /minio server /tmp/data"],
        "environment": minio.SETTINGS,
        "volumes": [f"{minio.program()}:/minio:ro"],
        "mem_limit": "2g",
    }
    [lines] = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/operate/archive.md").read_text("utf-8"), re.DOTALL)
    ours = project.ours.replace("environment:\n", f"environment:\n{lines}")
    project.write(ours.replace("services:\n", f"services:\n  storage: {json.dumps(storage)}\n"))
    values = {**minio.CREDENTIALS, "ARCHIVE_URL": "s3://bucket/shop?endpoint=http://storage:9000"}
    with (project.folder / ".env").open("a") as file:
        file.writelines(f"{name}={value}\n" for name, value in values.items())
    project.until_healthy(span("docker compose up"))


@pytest.mark.skipif(bool(minio.MISSING), reason=str(minio.MISSING))
def test_a_flushall_is_undone(project: Project, image: str) -> None:
    start_with_archive(project, image)
    with RespConnection(("127.0.0.1", project.ports["redis"])) as redis:
        assert redis.pipeline([["AUTH", PASSWORD], ["SET", "a", "kept"], ["FLUSHALL"]]) == ["OK"] * 3
    [point] = re.findall(r'"restore_at":"(.*?)"', project.type(block_of("operate/undo.md", "compose logs")))
    new_url = "s3://bucket/shop-2?endpoint=http://storage:9000"
    variables = f"AT={point} URL=$(docker compose exec redis printenv ARMAZEM_ARCHIVE) NEW_URL='{new_url}'\n"
    project.until_healthy(variables + block_of("operate/undo.md", "redis restore"))
    assert project.type("docker compose exec redis armazem get a") == "kept"
    assert new_url in project.type("docker compose logs redis")


@pytest.mark.skipif(bool(minio.MISSING), reason=str(minio.MISSING))
def test_a_new_volume_continues_from_the_archive(project: Project, image: str) -> None:
    start_with_archive(project, image)
    project.type("docker compose exec redis armazem put a kept; docker compose rm --stop --force redis")
    project.type("docker volume rm ${COMPOSE_PROJECT_NAME}_armazem-data")
    project.until_healthy(span("docker compose up"))
    assert project.type("docker compose exec redis armazem get a") == "kept"


def test_mistakes_are_named(image: str) -> None:
    run = "run", "--rm", "--network", "none"
    done = docker(*run, "-e", "ARMAZEM_REDIS_PASSWORD=", image, check=False)
    assert done.returncode == 1 and "password is empty" in done.stderr and "is no volume" in done.stderr, done
    done = docker(*run, image, "redis-server", "--appendonly", "yes", check=False)
    assert done.returncode == 2 and "needs no command" in done.stderr, done
