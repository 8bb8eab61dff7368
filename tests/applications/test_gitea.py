"""Gitea, unchanged, with Armazém as its only Redis: for its queues, its cache and its sessions."""

import base64
import contextlib
import http.client
import os
import pwd
import secrets
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import toolchains
from endpoint import Endpoint
from support.held_port import held_port
from support.introspection import info, numbers_in
from support.pubsub import own_sides
from support.resp import RespConnection
from support.wait import SCALE, until
from web_program import serving

ISSUES = 20
# It reaches nothing but its Redis. Running as root needs a setting.
SETTINGS = """
RUN_USER = {user}
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Warn
[indexer]
ISSUE_INDEXER_TYPE = bleve
[queue]
TYPE = redis
CONN_STR = {url}/1
[cache]
ADAPTER = redis
HOST = {url}/2
[session]
PROVIDER = redis
PROVIDER_CONFIG = {url}/3
"""


def sign_in(port: int, password: str) -> str:
    """Sends the form as a browser does, and returns the cookies."""
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60 * SCALE)) as connection:
        connection.request("POST", "/user/login", f"user_name=ana&password={password}", form)
        answer = connection.getresponse()
    assert answer.status == http.HTTPStatus.SEE_OTHER
    cookies = dict(line.partition(";")[0].split("=", 1) for line in answer.headers.get_all("Set-Cookie", []))
    return "; ".join(f"{name}={value}" for name, value in cookies.items())


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    with own_sides() as sides:
        yield Endpoint(*sides.listening.redis_address)


def test_gitea_works_its_queues(endpoint: Endpoint, tmp_path: Path) -> None:
    """A new issue can be found only after the worker of the queue `issue_indexer` has taken it."""
    port, password, settings = held_port(), secrets.token_hex(12), tmp_path / "app.ini"
    settings.write_text(SETTINGS.format(user=pwd.getpwuid(os.getuid()).pw_name, port=port, url=endpoint.url))
    gitea = [toolchains.gitea(), f"--work-path={tmp_path}", f"--config={settings}"]
    account = ["--username=ana", f"--password={password}", "--email=ana@example.org", "--must-change-password=false"]
    endpoint.run(*gitea, "migrate")
    endpoint.run(*gitea, "admin", "user", "create", *account)
    authorization = "Basic " + base64.b64encode(f"ana:{password}".encode()).decode()

    def api(path: str, body: object = None) -> Any:
        return web.json(f"/api/v1{path}", body, Authorization=authorization)

    def found(word: str) -> int:
        return len(api(f"/repos/ana/shop/issues?limit=50&q={word}"))

    with (
        serving([*gitea, "web"], port, endpoint.environment, tmp_path) as web,
        RespConnection((endpoint.host, endpoint.port)) as redis,
    ):
        api("/user/repos", {"name": "shop", "auto_init": True})
        for number in range(ISSUES):
            api("/repos/ana/shop/issues", {"title": f"{'pears' if number % 2 else 'olives'} are late"})
        until(lambda: found("pears") == found("olives") == ISSUES // 2, 120, "all issues are indexed", every=0.5)
        assert "pears are late" in web.text("/ana/shop/issues/2")
        assert "ana@example.org" in web.text("/user/settings/account", Cookie=sign_in(port, password))
        assert "README.md" in web.text("/ana/shop")

        figures = info(redis, "all")
        assert numbers_in(figures["cmdstat_rpush"])["calls"] >= ISSUES
        assert {"db2", "db3"} <= figures.keys(), "the cache and the sessions have keys"
        redis("SELECT", 1)
        until(lambda: redis("DBSIZE") == 0, 60, "all queues are empty")
