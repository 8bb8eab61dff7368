"""The recipes of docs/operate/proxies.md, as they stand there, with the real proxies."""

import contextlib
import gzip
import json
import os
import re
import shutil
import socket
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, urljoin, urlsplit

import pytest

from support.checks import version_of
from support.client import Client
from support.http_raw import RawConnection, Response, request_bytes
from support.server import ROOT, Server
from support.wait import until

RECIPES = {
    title: (program, text)
    for title, program, text in re.findall(
        r"^## ([^\n]+)\n(?:(?!^## ).)*?```(nginx|haproxy)\n(.*?)```",
        (ROOT / "docs/operate/proxies.md").read_text("utf-8"),
        re.MULTILINE | re.DOTALL,
    )
}
NGINX_FRAME = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; client_body_temp_path body; proxy_temp_path proxy;
  fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
"""


@dataclass
class Proxy:
    client: Client
    root: str  # the path below which it serves the API, without a slash at its end
    log: Path

    def ask(
        self, method: str, target: str, headers: dict[str, str] | None = None, body: bytes | None = None
    ) -> Response:
        answer: Response = self.client.request(method, self.root + target, headers or {}, body)
        return answer


def accepts(address: tuple[str, int]) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


@pytest.fixture(scope="module", params=RECIPES)
def proxy(
    request: pytest.FixtureRequest, own_server: Server, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Proxy]:
    name, recipe = RECIPES[request.param]
    program = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not program:
        pytest.skip(f"{name} is not installed")
    if own_server.certificate:
        pytest.skip("the recipes are for a server without TLS")
    folder = tmp_path_factory.mktemp(name)
    with socket.socket() as held, contextlib.ExitStack() as stack:
        # Bound, so that no other test gets the port; not listening, so that the proxy can.
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        address = held.getsockname()
        places = {"8080": f"127.0.0.1:{address[1]}", "8000": f"127.0.0.1:{own_server.address[1]}"}
        recipe = re.sub(r"(?:127\.0\.0\.1)?:?(8080|8000)", lambda found: places[found[1]], recipe)
        (folder / "conf").write_text(NGINX_FRAME + recipe + "}" if name == "nginx" else recipe)
        options = ["-p", str(folder), "-e", "stderr", "-c"] if name == "nginx" else ["-db", "-n", "100", "-f"]
        log = stack.enter_context((folder / "log").open("w"))
        process = stack.enter_context(subprocess.Popen([program, *options, folder / "conf"], stdout=log, stderr=log))
        stack.callback(process.terminate)
        until(lambda: process.poll() is not None or accepts(address), 20, f"{name} listens")
        assert process.poll() is None, (folder / "log").read_text()
        client = stack.enter_context(contextlib.closing(Client(address)))
        yield Proxy(client, "/kv" if "below a path" in request.param else "", folder / "log")


def test_the_page_has_its_recipes() -> None:
    assert list(RECIPES) == ["NGINX", "NGINX below a path", "HAProxy", "HAProxy below a path"]


@pytest.mark.parametrize("name", ["/lead", "a//b", "a b+c", "50%", "a?b#c", "olá/😀", "a%2Fb"])
def test_keys_pass_unchanged(proxy: Proxy, client: Client, key: str, name: str) -> None:
    name += key
    created = proxy.ask("PUT", "/store/" + quote(name), body=b"x")
    assert (created.status, client.get_raw(name).body) == (201, b"x")
    assert proxy.client.request("GET", urlsplit(created.header("Location")).path + "?raw").body == b"x"
    assert proxy.ask("GET", f"/store?prefix={quote(name)}").json()["entries"][0]["key"] == name


def test_the_tag_of_a_compressed_answer_is_a_condition(proxy: Proxy, client: Client, key: str) -> None:
    version = version_of(client.put_json(key, ["compressible"] * 30))
    etag = proxy.ask("GET", f"/store/{key}", {"Accept-Encoding": "gzip"}).header("ETag")
    assert etag == (f'W/"{version}"' if proxy.root else f'"{version}"')
    assert [proxy.ask("PUT", f"/store/{key}", {"If-Match": etag}, b"x").status for _ in range(2)] == [200, 412]


def test_a_list_as_lines(proxy: Proxy, client: Client, key: str) -> None:
    for number in range(3):
        client.put(f"{key}/{number}", b"x" * 200_000)
    answer = proxy.ask("GET", f"/store?prefix={key}", {"Accept": "application/x-ndjson", "Accept-Encoding": "gzip"})
    text = gzip.decompress(answer.body) if answer.header("Content-Encoding") else answer.body
    assert json.loads(text.splitlines()[-1]) == {"end": True, "entries": 3}


def test_events_come_at_once(proxy: Proxy, client: Client, key: str) -> None:
    with RawConnection(proxy.client.address) as connection, connection.socket.makefile("rb") as lines:
        connection.send(request_bytes("GET", f"{proxy.root}/watch?key={key}", {"Accept-Encoding": "gzip"}))
        assert b": watching\n" in lines
        client.put(key, b"x")
        assert b"event: put\n" in lines


@pytest.mark.slow
@pytest.mark.parametrize("page", ["/swagger-ui", "/swagger-ui/", "/ui/guide", "/ui/guide/", "/ui/guide/api.html"])
def test_pages_stay_below_the_path(proxy: Proxy, page: str) -> None:
    path = proxy.root + page
    answer = proxy.client.request("GET", path)
    if answer.status == 308:
        path = urljoin(path, answer.header("Location"))
        answer = proxy.client.request("GET", path)
    assert answer.status == 200, path
    links = set(re.findall(r'<\w+ [^>]*?(?:href|src)="(?!https?:)([^"#]+)', answer.body.decode()))
    assert links
    for link in links:
        assert proxy.client.request("HEAD", urljoin(path, link)).status == 200, link


def test_the_description_names_the_server_below_the_path(proxy: Proxy) -> None:
    (server,) = proxy.ask("GET", "/openapi.json").json()["servers"]
    assert urljoin(proxy.root + "/openapi.json", server["url"]) == proxy.root + "/"


def test_the_health_check_passes(proxy: Proxy) -> None:
    """HAProxy checks a server as soon as it starts, and one failure is then enough."""
    assert proxy.ask("GET", "/health/ready").status == 200
    assert "DOWN" not in proxy.log.read_text()


def test_the_health_checks_pass_on_a_full_disk(start_server: Callable[..., Server]) -> None:
    """Otherwise the proxy would refuse reads, and the deletes that make room."""
    paths = [path for _, recipe in RECIPES.values() for path in re.findall(r"httpchk GET (\S+)", recipe)]
    with contextlib.closing(Client(start_server("--store-reserve", "1024GiB").address)) as client:
        until(lambda: client.request("GET", "/health/ready").status == 503, 20, "the disk counts as full")
        assert [client.request("GET", path).status for path in paths] == [200, 200]
