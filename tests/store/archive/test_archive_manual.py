"""The manual's commands run as printed, apart from paths and ports. tests/shipped/docker and tests/shipped/packages
undo a FLUSHALL."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.archives import Archive, ask, until_archived
from support.commands import url_of
from support.held_port import held_port
from support.manual import block_of
from support.minio import CREDENTIALS
from support.resp import RespConnection
from support.server import ROOT, Server, binary, child_environment, run_to_exit
from support.wait import until


@contextlib.contextmanager
def typed(lines: str, folder: Path, awaited: str, **variables: str) -> Iterator[None]:
    """The last line starts a server, which runs until the end of the block."""
    environment = child_environment({"PATH": f"{Path(binary()).parent}:{os.environ['PATH']}", **variables})
    *first, last = lines.strip().removesuffix("&").splitlines()
    command, log = ["sh", "-ec", "\n".join([*first, f"exec {last}"])], folder / "typed.log"
    with log.open("w") as out, subprocess.Popen(command, cwd=folder, env=environment, stdout=out, stderr=out) as shell:
        try:
            until(lambda: awaited in log.read_text() or shell.poll() is not None, 120, awaited)
            assert shell.poll() is None, log.read_text()
            yield
        finally:
            shell.send_signal(signal.SIGTERM)


def test_a_drill(archive: Archive, tmp_path: Path) -> None:
    production = archive.serve()
    ask(production, "SET", "key", "production")
    until_archived(production)
    port = held_port()
    lines = block_of("operate/archive.md", "--to drill").replace("8001", "0").replace("6380", str(port))
    # The shell has production's settings, as it has in production's container.
    variables = {"URL": archive.url, "ARMAZEM_ARCHIVE": archive.url, "ARMAZEM_RESTORE_IF_EMPTY": "true", **CREDENTIALS}
    with typed(lines, tmp_path, "listening", **variables), RespConnection(("127.0.0.1", port)) as drill:
        assert drill("GETSET", "key", "drill") == b"production"
    archive.assert_equals(production)


@pytest.mark.skipif(not shutil.which("redis-server"), reason="redis-server is not installed")
def test_an_append_only_folder_is_imported_whole(start_server: Callable[..., Server], tmp_path: Path) -> None:
    port = held_port()
    line = f"redis-server --port {port} --bind 127.0.0.1 --appendonly yes --save '' --maxmemory 64mb"
    with typed(line, tmp_path, "Ready to accept"), RespConnection(("127.0.0.1", port)) as redis:
        redis.pipeline([["SET", key, "base"] for key in range(100)] + [["BGREWRITEAOF"]])
        until(lambda: b"aof_rewrite_in_progress:0" in redis("INFO", "persistence"), 60, "the base file")
        redis.pipeline([["SET", key, "later"] for key in range(100, 150)])
    ours = "armazem redis-server --appendonly yes"
    assert f"`{ours}`" in (ROOT / "docs/use/moving-in.md").read_text("utf-8")
    port = held_port()
    with typed(f"{ours} --port {port}", tmp_path, "Ready to accept"), RespConnection(("127.0.0.1", port)) as loaded:
        loaded("SAVE")
    server = start_server("--redis-port", 0)
    assert run_to_exit("import", "--url", url_of(server), str(tmp_path / "dump.rdb"))[0] == 0
    assert ask(server, "DBSIZE") == 150
