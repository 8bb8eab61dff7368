"""The image armazem-redis takes the place of Redis in the services of public Compose files, and gives it back."""

import json
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from applications.three_queues import ThreeQueues
from docker_engine import docker
from docker_stack import SCRIPT_SECONDS
from support.manual import block_of
from support.redis_volume import Volume
from support.replace_page import PASSWORD
from support.server import ROOT
from support.wait import until
from test_replace_redis import Project

PAGE = "use/replace-redis.md"
IN_CI = (
    "ansible/awx",
    "coze-dev/coze-studio",
    "getsentry/self-hosted",
    "netbox-community/netbox-docker",
    "zedeus/nitter",
)
SERVICES = [
    pytest.param(one, id=one["project"], marks=() if one["project"] in IN_CI else pytest.mark.slow)
    for one in json.loads(Path(__file__).with_name("redis-services.json").read_text())["services"]
]


@pytest.fixture(scope="module")
def image(images: dict[str, str]) -> Iterator[str]:
    name = f"armazem-test-{secrets.token_hex(3)}"
    line = block_of(PAGE, "docker build").replace("-t armazem-redis", f"-t {name}")
    subprocess.run(line, shell=True, cwd=ROOT, check=True, timeout=SCRIPT_SECONDS)
    yield name
    docker("image", "rm", "--no-prune", name)


@pytest.fixture
def name() -> Iterator[str]:
    """It is for one container and its volume."""
    made = f"armazem-test-{secrets.token_hex(3)}"
    yield made
    docker("rm", "--force", "--volumes", made, check=False)
    docker("volume", "rm", made, check=False)


def options_of(service: dict[str, Any], scratch: Path) -> Iterator[str]:
    for variable, value in service.get("environment", {}).items():
        yield f"--env={variable}={value}"
    for path, lines in (service.get("config", {}) | service.get("files", {})).items():
        file = scratch / Path(path).name
        file.write_text("\n".join(lines) + "\n")
        file.chmod(0o644)
        yield f"--volume={file}:{path}:ro"
    for member, option in ("cap_drop", "--cap-drop"), ("cap_add", "--cap-add"):
        yield from (f"{option}={one}" for one in service.get(member, []))
    forms = {
        "user": "--user={}",
        "entrypoint": "--entrypoint={[0]}",
        "read_only": "--read-only",
        "open_files": "--ulimit=nofile={}",
        "no_new_privileges": "--security-opt=no-new-privileges",
    }
    yield from (form.format(service[member]) for member, form in forms.items() if member in service)
    if "socket" in service["expect"]:
        yield f"--tmpfs={Path(service['expect']['socket']).parent}"


def state_of(container: str) -> dict[str, Any]:
    return dict(json.loads(docker("inspect", container).stdout)[0]["State"])


@pytest.mark.parametrize("service", SERVICES)
def test_a_public_service(service: dict[str, Any], image: str, name: str, tmp_path: Path) -> None:
    expected, written = service["expect"], Volume(tmp_path)
    written.fill("SET a kept", "--appendonly", "yes" if expected["data"] == "aof" else "no")
    copy = f"cp -r /from/* /to; chmod -R go= /to/*; chown -R {expected['file_owner']} /to/*; chown 999 /to"
    docker("run", "--rm", "--network=none", f"-v={written.path}:/from:ro", f"-v={name}:/to", image, "sh", "-ec", copy)
    options = [f"--name={name}", f"-v={name}:{service['volume']['target']}", *options_of(service, tmp_path)]
    command = [*service.get("entrypoint", [])[1:], *service.get("command", [])]
    docker("run", "--detach", "--network=none", "--memory=100m", *options, image, *command)

    client = [
        "exec",
        name,
        "redis-cli",
        *(["-s", expected["socket"]] if "socket" in expected else ["-h", "127.0.0.2", "-p", "6379"]),
    ]
    until(
        lambda: (
            docker(*client, "ping", check=False).stdout.startswith(("PONG", "NOAUTH")) or not state_of(name)["Running"]
        ),
        120,
        "the start",
        0.2,
    )
    if not state_of(name)["Running"]:
        said = docker("logs", name).stderr
        assert "may_refuse" in expected and state_of(name)["ExitCode"] in (1, 2) and re.search("--dir|--keys", said), (
            said
        )
        return
    if check := service.get("healthcheck"):
        docker("exec", name, *(["sh", "-c"] if check[0] == "CMD-SHELL" else []), *check[1:])
    if "password" in expected:
        assert "NOAUTH" in docker(*client, "get", "a").stdout
        client += ["-a", expected["password"]]
    assert docker(*client, "get", "a").stdout + docker(*client, "save").stdout == "kept\nOK\n"
    docker("stop", "--time=60", name)
    assert state_of(name)["ExitCode"] == 0


@pytest.mark.slow
def test_the_archive_and_the_console(image: str, name: str) -> None:
    variables = [
        "--env=ARMAZEM_ARCHIVE=/archive",
        "--env=ARMAZEM_PORT=8000",
        f"--env=ARMAZEM_REDIS_PASSWORD={PASSWORD}",
    ]
    docker("run", "--detach", "--network=none", f"--name={name}", f"-v={name}:/archive", *variables, image)
    until(lambda: docker("exec", name, "armazem", "health", check=False).returncode == 0, 120, "health", 0.2)
    page = r"exec 3<>/dev/tcp/127.0.0.2/8000; printf 'GET / HTTP/1.0\r\nAccept: text/html\r\n\r\n' >&3; cat <&3"
    assert "<title>" in docker("exec", name, "sh", "-c", page).stdout
    docker("exec", name, "armazem", "put", "a", "kept")
    docker("stop", "--time=60", name)
    docker("rm", "--volumes", name)
    variables[1] = "--env=ARMAZEM_RESTORE_IF_EMPTY=true"
    docker("run", "--detach", "--network=none", f"--name={name}", f"-v={name}:/archive", *variables, image)
    until(lambda: docker("exec", name, "armazem", "get", "a", check=False).stdout == "kept", 120, "the restore", 0.2)


@pytest.mark.slow
@pytest.mark.parametrize("appendonly", [pytest.param("no", marks=pytest.mark.repeats), "yes"])
def test_job_queues_move_in_mid_work(image: str, images: dict[str, str], tmp_path: Path, appendonly: str) -> None:
    project, queues = Project(tmp_path, image, images["REDIS_IMAGE"]), ThreeQueues(tmp_path)
    redis = project.endpoint("redis")

    def change_the_line(to: str) -> None:
        command = f"redis-server --dir /data --maxmemory 64mb --appendonly {appendonly} --requirepass {PASSWORD}"
        service = f"  redis:\n    image: {to}\n    command: {command}\n    volumes: ['data:/data']\n"
        project.write(f"services:\n{service}volumes:\n  data:\n")
        project.start_real_redis("redis")

    try:
        change_the_line(images["REDIS_IMAGE"])
        for next_image in image, images["REDIS_IMAGE"]:
            begun = max(map(len, queues.done()))
            queues.add(redis, 100)
            queues.work(redis, begun + 3, job_seconds=0.5)
            assert max(map(len, queues.done())) < queues.added
            assert project.type(f"REDIS_PASSWORD={PASSWORD}\n" + block_of(PAGE, "redis-cli SAVE")) == "OK\n"
            change_the_line(next_image)
        queues.finish(redis)
    finally:
        project.type("docker compose down --volumes")


def first_words(container: str) -> str:
    """Returns the log when the server is ready or has ended."""
    until(
        lambda: "Ready" in docker("logs", container).stderr or not state_of(container)["Running"], 120, "a start", 0.2
    )
    return str(docker("logs", container).stderr)


@pytest.mark.slow
def test_a_volume_is_restored_after_a_crash(image: str, name: str, tmp_path: Path) -> None:
    options = ["--network=none", f"-v={name}:/data", f"-v={tmp_path}:/backup"]

    def start(*more: str) -> str:
        docker("rm", "--force", name, check=False)
        docker("run", "--detach", f"--name={name}", *options, *more, image)
        return first_words(name)

    def send(commands: str) -> str:
        return str(docker("exec", name, "sh", "-c", f"printf '{commands}' | redis-cli -p 6379").stdout)

    start()
    send(r"SET balance 100\nRPUSH jobs a\nSAVE\n")
    docker("run", "--rm", *options, image, "tar", "-cf", "/backup/volume.tar", ".")
    send(r"MULTI\nSET balance 50\nRPUSH jobs b\nEXEC\n")
    docker("stop", "--time=60", name)
    start()
    send(r"RPUSH jobs c\n")
    docker("kill", name)
    docker("run", "--rm", *options, image, "tar", "-xf", "/backup/volume.tar")
    assert "two times" in docker("run", "--rm", *options, image, "armazem", "doctor", check=False).stdout
    [choice] = re.findall(r"/data/dump.rdb of .*? set (ARMAZEM_KEEP=[\w-]+)", start())
    start(f"--env={choice}")
    assert send(r"GET balance\nLRANGE jobs 0 -1\n") == "100\na\n"


@pytest.mark.slow
def test_nobody_gets_in_whom_the_old_server_refused(image: str, name: str, tmp_path: Path) -> None:
    (file := tmp_path / "overrides.conf").write_text(f"requirepass {PASSWORD}\n")
    file.chmod(0o644)
    inside = "/opt/bitnami/redis/mounted-etc/overrides.conf"
    bitnami = ["--env=ALLOW_EMPTY_PASSWORD=yes", f"-v={file}:{inside}:ro", image]
    for arguments, guard in (bitnami, inside), ([image, "--tls-ca-cert-file", "ca.pem"], "tls-auth-clients"):
        done = docker("run", "--rm", "--network=none", *arguments, check=False)
        assert done.returncode == 2 and guard in done.stderr, done
    for arguments, access in ([*bitnami, inside], "need the password"), ([image], "everybody"):
        docker("rm", "--force", "--volumes", name, check=False)
        docker("run", "--detach", "--network=none", f"--name={name}", *arguments)
        first_words(name)
        assert re.search(f"{access}.*0.0.0.0:6379", docker("exec", name, "armazem", "doctor", check=False).stdout)


@pytest.mark.slow
def test_a_flushall_is_undone(image: str, images: dict[str, str], tmp_path: Path) -> None:
    project = Project(tmp_path, image, images["REDIS_IMAGE"])
    volumes = "    volumes: ['data:/data', 'old:/old', 'new:/new']\nvolumes:\n  data:\n  old:\n  new:\n"
    project.write(f"services:\n  redis:\n    image: {image}\n{block_of(PAGE, 'ARMAZEM_ARCHIVE:')}{volumes}")
    (tmp_path / ".env").write_text("ARCHIVE_URL=/old\n")
    client = "docker compose exec redis redis-cli -p 6379"
    try:
        project.start_real_redis("redis")
        drill = "docker compose exec redis armazem restore --to /tmp/drill || true"
        until(lambda: "restored" in project.type(drill), 120, "the first copy", 0.2)
        project.type(f"{client} set a kept; {client} save; {client} flushall")
        [point] = re.findall(r'"restore_at":"(.*?)"', project.type("docker compose logs redis"))
        project.type(f"AT={point} URL=/old NEW_URL=/new\n" + block_of("operate/undo.md", "redis armazem restore"))
        project.start_real_redis("redis")
        assert project.type(f"{client} get a") == "kept\n"
    finally:
        project.type("docker compose down --volumes")


def test_the_image_shows_its_version(image: str) -> None:
    label = '{{index .Config.Labels "org.opencontainers.image.version"}}'
    version = docker("image", "inspect", "--format", label, image).stdout
    assert docker("run", "--rm", image, "redis-server", "--version").stdout == f"armazem {version}"
