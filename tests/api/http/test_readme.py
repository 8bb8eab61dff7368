"""A reader follows the README: its commands give what it shows. Only versions may differ."""
import re
import subprocess

import pytest

from support.commands import url_of
from support.manual import block_of
from support.server import ROOT, binary, child_environment
from support.wait import SCALE

READMES = ["README.md", "README.pt.md"]
VERSION = r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}"
# What is not run here, and why.
NOT_RUN = {
    "scripts/release.sh --dry-run": "builds for minutes; tests/shipped/packages runs it",
    "sudo apt install ./build/release/0.7.0/armazem_*.deb": "needs root and changes the machine; tests/shipped/packages does it in a fresh system",
    "sudo cat /var/lib/armazem/api-key": "needs that package; tests/shipped/packages reads the file",
    "./start.sh --redis-port 6379": "takes a fixed port; tests/shipped/start runs it with a free one",
    "./test.sh": "is what runs this test",
    "docker build -f deploy/Dockerfile -t armazem .": "builds for minutes; tests/shipped/docker runs it",
    "docker run -d --name armazem --log-driver local -p 127.0.0.1:8000:8000 -p 127.0.0.1:6379:6379 -v armazem-data:/var/lib/armazem armazem":
        "needs that image; tests/shipped/docker runs it",
    "docker exec armazem cat /var/lib/armazem/api-key": "needs that container; tests/shipped/docker runs it",
    "docker compose up": "starts a whole cluster; tests/shipped/docker runs it",
    "./start.sh --cluster": "starts 20 processes on fixed ports; tests/cluster/servers and tests/cluster/e2e start theirs",
    "./start.sh --cluster --status": "needs the cluster of the line before",
    "load/run.sh": "downloads JMeter; tests/shipped/load runs it with a few users",
}


def blocks(readme, kind):
    return re.findall(rf"^```{kind}\n(.*?)^```$", (ROOT / readme).read_text("utf-8"), re.MULTILINE | re.DOTALL)


def scripts(readme):
    """The commands of which no output is shown, without their remarks."""
    lines = "".join(blocks(readme, "sh")).splitlines()
    in_sentences = re.findall(r"`((?:\./start|\./stop|load/run)\.sh[^`]*)`", (ROOT / readme).read_text("utf-8"))
    return [re.sub(r"\s+#.*", "", line) for line in lines] + in_sentences


class Reader:
    """Has the server where the README expects it, and `armazem` installed."""

    def __init__(self, server, folder):
        self.url, self.folder = url_of(server), folder
        self.redis_port = server.redis_address[1]
        (folder / "armazem").symlink_to(binary())
        environment = child_environment({"ARMAZEM_URL": self.url})
        self.environment = {**environment, "PATH": f"{folder}:{environment['PATH']}"}

    def here(self, text):
        text = text.replace("redis-cli -p 6379", f"redis-cli --no-raw -p {self.redis_port}")  # as on a terminal
        return re.sub(r"http://127\.0\.0\.1:8000|localhost:8000", self.url, text)

    def run(self, command):
        done = subprocess.run(["bash", "-c", re.sub(r"^curl ", "curl -s ", self.here(command))], cwd=self.folder,
                              env=self.environment, capture_output=True, text=True, timeout=300 * SCALE)
        assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
        return done.stdout


@pytest.fixture
def reader(start_server, tmp_path):
    return Reader(start_server("--redis-port", "0"), tmp_path)


@pytest.mark.parametrize("readme", READMES)
def test_every_command_is_run_or_has_a_reason(readme):
    assert set(NOT_RUN) == set(scripts(readme))


@pytest.mark.parametrize("readme", READMES)
def test_commands_give_what_is_shown(reader, readme):
    session = "".join(blocks(readme, "console"))
    for step in re.split(r"^\$ ", session, flags=re.MULTILINE)[1:]:
        command, _, shown = step.partition("\n")
        assert re.sub(VERSION, "VERSION", reader.run(command)).strip() == re.sub(VERSION, "VERSION", shown).strip(), command


@pytest.mark.parametrize("readme", READMES)
def test_the_line_that_replaces_redis_is_that_of_the_manual(readme):
    """tests/shipped/docker follows the manual's page."""
    for words in ("image: armazem-redis", "docker build"):
        assert block_of("use/replace-redis.md", words).strip() in (ROOT / readme).read_text("utf-8")
