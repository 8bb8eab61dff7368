"""Each test gets a new server with default settings. README.md lists the kinds."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from endpoint import Endpoint
from support import current_servers
from support.own_servers import own_database
from support.real_redis import real_redis
from support.resp import RespConnection
from support.server import Server
from support.small_memory import limited_memory
from support.wait import SCALE

PROGRAM_SECONDS = 1800 * SCALE


@pytest.fixture
def valkey(tmp_path, monkeypatch):
    if "ARMAZEM_REDIS_PEER" not in os.environ:
        if reason := current_servers.why_unavailable():
            pytest.skip(reason)
        subprocess.run([sys.executable, current_servers.__file__], stdout=subprocess.DEVNULL, check=True)
        monkeypatch.setenv("ARMAZEM_REDIS_PEER", str(current_servers.environment_folder() / "bin/valkey-server"))
    with real_redis(tmp_path) as running:
        with RespConnection(running.redis_address) as connection:
            assert connection("CONFIG", "SET", "maxmemory", "4gb") == "OK"
            # Otherwise, other clients get BUSY once a script has run for 5 s, and the machine's speed decides the test.
            assert connection("CONFIG", "SET", "busy-reply-threshold", 1000 * PROGRAM_SECONDS) == "OK"
        yield running


@pytest.fixture(
    params=["1gib", *(pytest.param(kind, marks=pytest.mark.repeats) for kind in ("valkey", "armazem", "postgres"))]
)
def new_server(request, owns_process):
    if request.param == "valkey":
        yield request.getfixturevalue("valkey")
        return
    with contextlib.ExitStack() as stack:
        prefix = stack.enter_context(limited_memory(1 << 30)) if request.param == "1gib" else []
        store = ["--store", stack.enter_context(own_database()).url] if request.param == "postgres" else []
        running = stack.enter_context(contextlib.closing(Server("--redis-port", "0", *store, prefix=prefix)))
        yield running.start()
        assert running.running(), f"the server has ended with {running.process.returncode}:\n{running.log_tail()}"


@pytest.fixture
def assert_passes(new_server, tmp_path) -> Callable[..., None]:
    """Runs a program against the server and prints its output. None of the program's workers outlives it."""

    def run(program: list[str | Path], *arguments: object) -> None:
        command = [*program, *map(str, arguments)]
        environment = Endpoint(*new_server.redis_address).environment
        log = tmp_path / "program.log"
        with (
            log.open("w") as output,
            subprocess.Popen(command, env=environment, stdout=output, stderr=output, start_new_session=True) as process,
        ):
            try:
                process.wait(PROGRAM_SECONDS)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                lines = log.read_text(errors="replace").splitlines()
                print(*(line[:500] for line in lines[:300]), sep="\n")
        assert process.returncode == 0
        assert f"passed {arguments[0]}" in lines

    return run
