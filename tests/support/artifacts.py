"""The one test that everything which we ship must pass, with default settings and with curl and redis-cli."""

import json
import os
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from support.server import ROOT
from support.wait import SCALE

SCRIPT = "redis.call('RPUSH', KEYS[1], redis.call('GET', KEYS[2])) return redis.call('LLEN', KEYS[1])"
FOLDERS_OF_THE_GUIDE = ("docs", "use", "operate", "cluster", "reference", "internals")


@dataclass(frozen=True)
class Running:
    """How to reach an artifact on 127.0.0.1. `network` is a command prefix that enters its network."""

    port: int
    redis_port: int
    password: str = ""
    network: Sequence[str] = ()

    def _run(self, *command: str, **variables: str) -> str:
        done = subprocess.run(
            [*self.network, *command],
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=120 * SCALE,
            check=False,
        )
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def curl(self, path: str, *options: str) -> str:
        key = ("-H", f"Authorization: Bearer {self.password}") if self.password else ()
        return self._run("curl", "-sS", "--fail-with-body", *key, *options, f"http://127.0.0.1:{self.port}{path}")

    def redis(self, *command: str) -> str:
        key = {"REDISCLI_AUTH": self.password} if self.password else {}
        return self._run("redis-cli", "-p", str(self.redis_port), *command, **key).strip()


def starts_in(log: str) -> int:
    """The server's lines are JSON. The scripts that start it may say something else."""
    records = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    assert all({"level", "msg"} <= record.keys() for record in records), log
    return sum(record["msg"] == "listening" for record in records)


def prove(running: Running, kill_and_restart: Callable[[], Running], log: Callable[[], str]) -> None:
    """`kill_and_restart` uses kill -9, and returns when the artifact serves again."""
    put = ("-X", "PUT", "-H", "Content-Type: application/json", "-d", '{"key":"shipped","value":"world"}')
    assert json.loads(running.curl("/store", *put))["key"] == "shipped"
    assert running.redis("EVAL", SCRIPT, "2", "shipped-jobs", "shipped") == "1"

    assert "SwaggerUIBundle" in running.curl("/swagger-ui/swagger-ui-bundle.js", "--compressed")
    for page in ROOT.glob("docs/**/*.md"):
        if page.parent.name in FOLDERS_OF_THE_GUIDE:
            assert "<h1" in running.curl(f"/ui/guide/{page.stem}.html", "--compressed"), page

    starts = starts_in(log())
    assert starts > 0, f"the log is not JSON:\n{log()[-3000:]}"
    running = kill_and_restart()
    assert json.loads(running.curl("/store/shipped")) == {"value": "world"}
    assert running.redis("LPOP", "shipped-jobs") == "world"
    assert starts_in(log()) > starts
