"""The README's lines for one container, with only the port, the names and the base image replaced."""

import contextlib
import http.client
import re
import secrets
import subprocess

import pytest

from cluster.settings import ROOT
from docker_engine import docker
from docker_stack import SCRIPT_SECONDS, free_ports
from support.resp import RespConnection
from support.wait import until


def lines_of(readme):
    return re.findall(r"^(docker .*?)(?: +#.*)?$", (ROOT / readme).read_text("utf-8"), re.MULTILINE)


class Reader:
    def __init__(self, base):
        self.name = f"armazem-test-{secrets.token_hex(3)}"
        self.port, self.redis_port = free_ports(2)
        text = "\n".join(lines_of("README.md"))
        text = re.sub(r"(?<= )armazem(?=\s|-data:)", self.name, text).replace(":8000:", f":{self.port}:")
        self.build, self.run, self.show_key = text.replace(":6379:", f":{self.redis_port}:").splitlines()
        self.build += f" --build-arg BASE={base}"

    def type(self, line):
        done = subprocess.run(
            line, shell=True, cwd=ROOT, capture_output=True, text=True, timeout=SCRIPT_SECONDS, check=False
        )
        assert done.returncode == 0, f"{line}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
        return done.stdout.strip()

    def start(self):
        """Returns the API key."""
        self.type(self.run)
        until(lambda: docker("exec", self.name, "armazem", "health", check=False).returncode == 0, 120, "health", 0.2)
        return self.type(self.show_key)

    def request(self, method, key, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, "/store/hello", body, {"Authorization": f"Bearer {key}"} if key else {})
            response = connection.getresponse()
            return response.status, response.read()


@pytest.fixture
def reader(images):
    made = Reader(images["BASE_IMAGE"])
    made.type(made.build)
    yield made
    docker("rm", "-f", made.name, check=False)
    docker("volume", "rm", f"{made.name}-data", check=False)
    docker("image", "rm", "--no-prune", made.name)


def test_both_readmes_have_the_same_lines():
    assert lines_of("README.md") == lines_of("README.pt.md") != []


def test_data_and_key_survive_a_new_container(reader):
    key = reader.start()
    assert reader.request("PUT", None, "world")[0] == 401
    assert reader.request("PUT", key, "world")[0] == 201
    log = docker("logs", reader.name)
    assert key.partition(".")[2] not in log.stdout + log.stderr
    assert docker("exec", reader.name, "stat", "-c", "%a %u", "/var/lib/armazem/api-key").stdout == "600 10001\n"

    docker("rm", "-f", reader.name)
    assert reader.start() == key
    assert reader.request("GET", key) == (200, b'{"value":"world"}\n')

    docker("stop", "-t", 60, reader.name)
    assert docker("inspect", "-f", "{{.State.ExitCode}}", reader.name).stdout == "0\n"


@pytest.mark.parametrize("with_flags", [False, True])
def test_the_redis_port_takes_the_same_key_and_has_the_same_data(reader, with_flags):
    if with_flags:
        reader.run = reader.run.replace(" -v ", " --entrypoint armazem-single -v ") + " --redis-port 6379"
    key = reader.start()
    assert reader.request("PUT", key, "world")[0] == 201
    with RespConnection(("127.0.0.1", reader.redis_port)) as redis:
        assert redis("GET", "hello").text.startswith("NOAUTH")
        assert [redis("AUTH", key), redis("GET", "hello")] == ["OK", b"world"]
        assert redis("EVAL", "return 1", 0) == 1


def test_a_folder_of_another_user_is_refused(reader):
    options = ["--rm", "--network", "none", "--user", 10002, "--entrypoint", "armazem-single"]
    done = docker("run", *options, reader.name, check=False)
    assert done.returncode == 1 and "user 10002 cannot write to /var/lib/armazem" in done.stderr, done
