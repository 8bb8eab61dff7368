"""The steps that the manual runs inside the container. tests/shipped/docker and tests/shipped/packages run its whole
text."""

import contextlib
import os
import re
import subprocess
from pathlib import Path

import pytest

from support.manual import block_of
from support.redis_volume import Volume, send
from support.resp import RespConnection
from support.server import binary, child_environment, run_to_exit
from support.wait import until


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_flushall_is_undone(volume: Volume, tmp_path: Path, appendonly: str) -> None:
    kind, old, new = ("--appendonly", appendonly), tmp_path / "old", tmp_path / "new"
    old.mkdir()
    new.mkdir()
    volume.fill("SET a 1", *kind)
    with volume.ours(*kind, ARMAZEM_ARCHIVE=str(old)) as redis:
        first_copy = ("restore", "--archive", old, "--to", tmp_path / "drill")
        until(lambda: run_to_exit(*first_copy)[0] == 0, 120, "the first copy", 0.1)
        send(redis, "SET a kept; FLUSHALL; SAVE")
    [point] = re.findall(r'"restore_at":"(.*?)"', volume.log())
    lines = re.findall(r"docker compose run --rm redis (.*) &&", block_of("operate/undo.md", "redis armazem restore"))
    variables = {
        "AT": point,
        "URL": str(old),
        "ARMAZEM_DATA": str(volume.path / "armazem"),
        "PATH": f"{Path(binary()).parent}:{os.environ['PATH']}",
    }
    subprocess.run(["sh", "-ec", "\n".join(lines)], cwd=volume.path, env=child_environment(variables), check=True)
    with volume.ours(*kind, ARMAZEM_ARCHIVE=str(new)) as redis:
        assert redis("GET", "a") == b"kept"


def test_a_quiet_log_names_the_time(volume: Volume) -> None:
    def connect() -> RespConnection | None:
        with contextlib.suppress(ConnectionRefusedError):
            return RespConnection(volume.address)
        return None

    with volume.starting("--loglevel", "warning"), until(connect, 120, "the start") as redis:
        send(redis, "FLUSHALL")
        until(lambda: "restore_at" in volume.log(), 20, "the line")
