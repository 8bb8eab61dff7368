"""Types the README's lines for one container, with only the ports and the names replaced."""

import contextlib
import http.client
import re
import secrets
import subprocess

from cluster.settings import ROOT
from docker_engine import docker
from docker_stack import SCRIPT_SECONDS, free_ports
from support.wait import until


def lines_of(readme):
    return re.findall(r"^(docker (?!compose ).*?)(?: +#.*)?$", (ROOT / readme).read_text("utf-8"), re.MULTILINE)


class Reader:
    def __init__(self):
        self.name = f"armazem-test-{secrets.token_hex(3)}"
        self.port, self.redis_port = free_ports(2)
        text = "\n".join(lines_of("README.md"))
        text = re.sub(r"(?<= )armazem(?=\s|-data:)", self.name, text).replace(":8000:", f":{self.port}:")
        self.build, self.run, self.show_key = text.replace(":6379:", f":{self.redis_port}:").splitlines()

    def type(self, line):
        done = subprocess.run(
            line, shell=True, cwd=ROOT, capture_output=True, text=True, timeout=SCRIPT_SECONDS, check=False
        )
        assert done.returncode == 0, f"{line}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
        return done.stdout.strip()

    def wait_until_healthy(self):
        until(lambda: docker("exec", self.name, "armazem", "health", check=False).returncode == 0, 120, "health", 0.2)

    def start(self):
        """Returns the API key."""
        self.type(self.run)
        self.wait_until_healthy()
        return self.type(self.show_key)

    def request(self, method, key, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, "/store/hello", body, {"Authorization": f"Bearer {key}"} if key else {})
            response = connection.getresponse()
            return response.status, response.read()
