"""The HTTP clients of other languages, with their default settings. tests/api/http/test_proxies.py has NGINX and
HAProxy.

Each program in ordinary/ gets a URL and a folder whose name has a space. It stores "Olá" as FOLDER/1 for good and as
FOLDER/2 until a time, and prints the list of the folder.
"""

import importlib.util
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.client import Client
from support.server import Server
from support.wait import SCALE

PROGRAMS = Path(__file__).resolve().parent / "ordinary"
JARS = [
    Path(f"/usr/share/java/{name}.jar")
    for name in (
        *("spring3-web", "spring3-core", "spring3-beans", "commons-logging"),
        *("jackson-databind", "jackson-core", "jackson-annotations"),
    )
]


@pytest.fixture
def url(server: Server) -> str:
    if getattr(server, "certificate", None):
        pytest.skip("with their default settings, these clients do not trust the test's certificate")
    host, port = server.address
    return f"http://{host}:{port}"


def run(program: str, *arguments: str | Path) -> str:
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed")
    done = subprocess.run(
        [program, *arguments], capture_output=True, encoding="utf-8", check=False, timeout=180 * SCALE
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def assert_stores_and_lists(url: str, key: str, program: str, *arguments: str | Path) -> None:
    folder = f"{key} shop"
    entries = json.loads(run(program, *arguments, url, folder))["entries"]
    assert [(entry["key"], entry.get("value"), entry.get("expires_at")) for entry in entries] == [
        (f"{folder}/1", "Olá", None),
        (f"{folder}/2", "Olá", "2099-06-01T12:00:00.000Z"),
    ]


def test_requests(url: str, key: str) -> None:
    if not importlib.util.find_spec("requests"):
        pytest.skip("python3-requests is not installed")
    assert_stores_and_lists(url, key, sys.executable, PROGRAMS / "with_requests.py")


def test_fetch(url: str, key: str) -> None:
    assert_stores_and_lists(url, key, "node", PROGRAMS / "with_fetch.mjs")


@pytest.mark.slow  # the first run compiles Go's library
def test_net_http(url: str, key: str) -> None:
    assert_stores_and_lists(url, key, "go", "run", PROGRAMS / "with_net_http.go")


def test_rest_template(url: str, key: str) -> None:
    if not all(jar.exists() for jar in JARS):
        pytest.skip("libspring-web-java and libjackson2-databind-java are not installed")
    if not shutil.which("javac"):
        pytest.skip("no JDK is installed")
    assert_stores_and_lists(url, key, "java", "-cp", ":".join(map(str, JARS)), PROGRAMS / "WithRestTemplate.java")


@pytest.mark.parametrize("keep_alive", [[], ["-k"]], ids=["close", "keep-alive"])
def test_ab(url: str, client: Client, key: str, tmp_path: Path, keep_alive: list[str]) -> None:
    value = tmp_path / "value"
    value.write_text("x")
    for options in (["-u", str(value)], []):
        report = run("ab", "-n", "40", "-c", "4", *keep_alive, *options, f"{url}/store/{key}")
        figures = dict(re.findall(r"^([\w -]+): +(\d+)$", report, re.MULTILINE))
        assert (figures["Complete requests"], figures["Failed requests"]) == ("40", "0"), report
        assert "Non-2xx responses" not in figures, report
        assert figures.get("Keep-Alive requests") == ("40" if keep_alive else None), report
    assert client.get_raw(key).body == b"x"
