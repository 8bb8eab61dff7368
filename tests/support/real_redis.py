"""A real Redis on loopback, to compare answers with. ARMAZEM_REDIS_PEER names another program, such as Valkey's."""

import contextlib
import os
import re
import shutil
import socket
import subprocess
from dataclasses import dataclass

import pytest

from support.resp import RespConnection
from support.wait import until


@dataclass(frozen=True)
class RealRedis:
    redis_address: tuple[str, int]
    version: tuple[int, int]


def unused_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


@contextlib.contextmanager
def real_redis(folder):
    program = shutil.which(os.environ.get("ARMAZEM_REDIS_PEER", "redis-server"))
    if program is None:
        pytest.skip("redis-server is not installed, or ARMAZEM_REDIS_PEER names no program")
    address = ("127.0.0.1", unused_port())
    log = folder / "redis.log"
    options = ["--bind", address[0], "--port", str(address[1]), "--save", "", "--maxmemory", "64mb"]
    options += ["--hz", "200"]  # It looks at the timeouts of blocking commands only this often.
    environment = {**os.environ, "LC_ALL": "C"}  # Its SORT orders texts by the locale.
    with (
        log.open("w") as output,
        subprocess.Popen([program, *options], cwd=folder, stdout=output, env=environment) as process,
    ):
        try:
            until(lambda: "Ready to accept" in log.read_text() or process.poll() is not None, 30, "Redis starts")
            assert process.poll() is None, log.read_text()
            with RespConnection(address) as connection:
                versions = re.findall(rb"(?:redis|valkey)_version:(\d+)\.(\d+)", connection("INFO", "server"))
            yield RealRedis(address, max((int(major), int(minor)) for major, minor in versions))
        finally:
            process.kill()
