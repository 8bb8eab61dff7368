"""What scripts and HTTP clients rely on, taken from the program and the start scripts. Each function yields lines."""

import contextlib
import json
import re
import socket
import subprocess
import tempfile
from pathlib import Path

from compatibility.servers import Schema, VirtualHost, armazem, variable, worker
from support import metrics
from support.api_keys import create
from support.certificate import Certificate
from support.client import Client
from support.commands import finish, start, url_of
from support.http_raw import SecureAddress
from support.server import ROOT, Server, child_environment
from support.wait import SCALE, until

METHODS = ("get", "head", "put", "post", "delete", "patch", "options")


@contextlib.contextmanager
def running(*arguments):
    with contextlib.closing(Server(*arguments)) as server:
        yield server.start()


def get(address, target):
    with contextlib.closing(Client(address)) as client:
        answer = client.request("GET", target)
    assert answer.status == 200, answer
    return answer.body.decode()


def commands():
    """From the manual page, which the program makes of the tables that its parser uses."""
    page = armazem("man").replace("\\-", "-").replace("\\(aq", "'")
    for section in page.split("\n.SS ")[1:]:
        command = section.partition("\n")[0]
        yield f"command: {command}"
        for place, _ in enumerate(re.findall(r"^\.TP\n\\fI", section, re.M), 1):
            yield f"argument: {command}, number {place}"
        for flag, value in re.findall(r"^\.TP\n\\fB(--[\w-]+)\\fR(?: \\fI(.+)\\fR)?$", section, re.M):
            yield f"flag: {command} {flag}{' VALUE' if value else ''}"
            if "|" in value:
                yield from (f"choice: {command} {flag} {choice}" for choice in value.split("|"))
    yield from (f"variable: {name}" for name in re.findall(r"ARMAZEM_\w+", page))
    yield from (f"flag: armazem {flag}" for flag in ("--help", "--version") if finish(start(flag)).code == 0)


def setting_rows():
    return re.findall(r"^\| `--([\w-]+)` \| `(\w+)` \| ([^|]+) \|", armazem("settings", "--markdown"), re.M)


def settings():
    for name, environment_name, _ in setting_rows():
        yield f"setting: {name}"
        yield f"variable: {environment_name}"


def script(*words):
    return subprocess.run(
        [ROOT / words[0], *words[1:], "--help"],
        env=child_environment({"ARMAZEM_SKIP_INSTALL": "1"}),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=60 * SCALE,
        check=False,
    )


def scripts():
    """With --help at the end, start.sh checks the options before it and starts nothing."""
    passed_on = [[f"--{name}"] if kind == "flag" else [f"--{name}", "1"] for name, _, kind in setting_rows()]
    for words in [["--rebuild"], ["--config", "1"], *passed_on]:
        if script("start.sh", *words).returncode == 0:
            yield f"flag: start.sh {words[0]}{' VALUE' if words[1:] else ''}"
    for command in ("start.sh --cluster", "start.sh --docker", "stop.sh", "stop.sh --docker"):
        for flag, value in re.findall(r"^  (--[\w-]+)(?: (\S+))?", script(*command.split()).stdout, re.M):
            yield f"flag: {command} {flag}{' VALUE' if value else ''}"
            if value.startswith("{"):
                yield from (f"choice: {command} {flag} {choice}" for choice in value.strip("{}").split(","))


def routes():
    """From the description that the server delivers. tests/web compares it with what the server does."""
    with running() as server:
        description = json.loads(get(server.address, "/openapi.json"))
    shared = description["components"]["parameters"]
    for path, item in description["paths"].items():
        for method in item.keys() & METHODS:
            route = f"{method.upper()} {path}"
            yield f"route: {route}"
            yield f"operationId: {item[method]['operationId']} is {route}"
            for given in item.get("parameters", []) + item[method].get("parameters", []):
                parameter = shared[given["$ref"].rpartition("/")[2]] if "$ref" in given else given
                yield f"parameter: {route}, {parameter['in']} {parameter['name']}"


def problems():
    table = (ROOT / "src/http/protocol/problem.h").read_text("utf-8")
    yield from (f"problem: {name} has status {status}" for name, status in re.findall(r'\{"([\w-]+)", (\d+),', table))


def metrics_at(address, of):
    found = metrics.parse(get(address, "/metrics"))
    yield from (f"metric of {of}: {name} is a {kind}" for name, kind in found.types.items())


def server_metrics():
    """API keys and TLS bring metrics of their own."""
    with running() as server:
        yield from metrics_at(server.address, "a server")
    with tempfile.TemporaryDirectory() as scratch:
        keys = Path(scratch) / "keys"
        create(keys, "--allow", "read")
        certificate = Certificate(Path(scratch)).make()
        with running(
            "--archive", scratch, "--keys", keys, "--admin-listen", "127.0.0.1:0", *certificate.options
        ) as server:
            address = SecureAddress(server.admin_address)
            address.context = certificate.context()
            yield from metrics_at(address, "a server")


def worker_address(log):
    lines = [json.loads(line) for line in log.read_text().splitlines(keepends=True) if line.endswith("\n")]
    return next(((line["address"], line["port"]) for line in lines if line["msg"] == "working"), None)


def cluster_metrics():
    cache = variable("ARMAZEM_TEST_REDIS")
    with Schema() as schema, VirtualHost() as host, tempfile.NamedTemporaryFile() as log:
        tiers = ["--store", schema.url, "--queue", host.url]
        armazem("migrate", *tiers)
        with running(*tiers, "--cache", cache) as server:
            yield from metrics_at(server.address, "an API process")
        with worker(*tiers, "--cache", cache, "--port", 0, "--log-format", "json", stderr=log):
            address = until(lambda: worker_address(Path(log.name)), 60, "the worker to listen")
            yield from metrics_at(address, "a worker")


def exit_codes():
    """Of real runs."""
    with running("--value-max", "1KiB") as server, socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))  # a port that is taken, and refuses connections
        port, url = silent.getsockname()[1], ["--url", url_of(server)]
        version = armazem("put", "there", "x", *url).strip()
        missing = server.scratch / "missing"
        runs = {
            "get of a key": ["get", "there", *url],
            "get of a missing key": ["get", "none", *url],
            "delete of a missing key": ["delete", "none", *url],
            "touch of a missing key": ["touch", "none", *url],
            "get with an unknown flag": ["get", "there", "--no-such-flag", *url],
            "put of a value that is too large": ["put", "large", "x" * 2000, *url],
            "add to text": ["add", "there", *url],
            "get without a server": ["get", "there", "--url", f"http://127.0.0.1:{port}"],
            "put --create-only of an existing key": ["put", "there", "y", "--create-only", *url],
            "get --if-none-match of an unchanged key": ["get", "there", "--if-none-match", version, *url],
            "put --file of a missing file": ["put", "there", "--file", missing, *url],
            "import of a missing file": ["import", "--from", missing, *url],
            "health of a ready server": ["health", "--port", server.address[1]],
            "health without a server": ["health", "--port", port],
            "serve with an invalid setting": ["serve", "--port", "none"],
            "serve on a data directory in use": ["serve", "--port", 0, "--data", server.data],
            "backup of a missing directory": ["backup", "--data", missing, "--to", server.scratch / "copy"],
            "an unknown command": ["no-such-command"],
        }
        yield from (f"exit code: {what} gives {finish(start(*words)).code}" for what, words in runs.items())
        server.terminate()
        yield f"exit code: serve after SIGTERM gives {server.wait_exit()}"
    yield f"exit code: start.sh with an unknown flag gives {script('start.sh', '--no-such-flag').returncode}"
