"""A real Redis on loopback, to compare answers with.

ARMAZEM_REDIS_PEER names another program, such as Valkey's, or a version of Redis from conda-forge, such as 7.2.
"""

import contextlib
import os
import re
import shutil
import subprocess
from dataclasses import dataclass

import pytest

from support import conda_forge
from support.cache import CACHE
from support.held_port import held_port
from support.resp import RespConnection
from support.wait import until


@dataclass(frozen=True)
class RealRedis:
    redis_address: tuple[str, int]
    version: tuple[int, int]


def peer_program():
    peer = os.environ.get("ARMAZEM_REDIS_PEER", "redis-server")
    if not re.fullmatch(r"\d+(\.\d+)+", peer):
        return shutil.which(peer) or pytest.skip(f"{peer} is not installed")
    if not shutil.which("micromamba"):
        pytest.skip(f"micromamba is not installed; it gets Redis {peer} from conda-forge")
    folder = CACHE / f"redis-{peer}"
    conda_forge.install(folder, f"redis-server={peer}")
    return str(folder / "bin/redis-server")


@contextlib.contextmanager
def real_redis(folder):
    program = peer_program()
    address = ("127.0.0.1", held_port())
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
