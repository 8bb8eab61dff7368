"""./start.sh --redis-port N prints lines to try, and they work."""

import contextlib
import itertools
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster.ports import pick_base
from support.server import ROOT, binary, child_environment


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """Its program is newer than its sources, so nothing is built."""
    for name in "start.sh", "docs/reference/configuration.md", "scripts/options.sh", "scripts/address.sh":
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    program = tmp_path / "build/release/bin/armazem"
    program.parent.mkdir(parents=True)
    program.write_text(f'#!/bin/sh\nexec "{binary()}" "$@"\n')
    program.chmod(0o755)
    return tmp_path


def typed(line: str) -> str:
    environment = child_environment()
    return subprocess.run(
        line, shell=True, env=environment, capture_output=True, text=True, timeout=60, check=True
    ).stdout


@pytest.mark.parametrize("listen", ["127.0.0.1", "127.0.0.2"])
def test_redis_cli_reads_what_curl_wrote(checkout: Path, listen: str) -> None:
    base = pick_base()
    options = ["--listen", listen, "--port", str(base), "--redis-port", str(base + 11)]
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(
            subprocess.Popen(
                ["timeout", "120", checkout / "start.sh", *options],
                env=child_environment(),
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
        )
        stack.callback(server.terminate)
        assert server.stdout
        text = "".join(itertools.takewhile(lambda line: "listening" not in line, server.stdout))
        lines = re.findall(r"^ +((?:curl -X PUT|redis-cli) .*)$", text, re.MULTILINE)
        assert [typed(line) for line in lines][1:] == ["world\n"], text


def test_a_flag_of_redis_names_our_equivalent(checkout: Path) -> None:
    assert "--redis-password-file" in typed(f"! {checkout}/start.sh --requirepass secret 2>&1")


def test_the_flags_of_a_bounded_cache_are_ours(checkout: Path) -> None:
    said = typed(f"! {checkout}/start.sh --port {pick_base()} --maxmemory 1GiB --maxmemory-policy oldest 2>&1")
    assert "allkeys-lru" in said, said


def test_a_mac_gets_the_docker_commands_of_the_readme(checkout: Path) -> None:
    (checkout / "uname").write_text("#!/bin/sh\necho Darwin\n")
    (checkout / "uname").chmod(0o755)
    commands = re.findall(r"^  (docker .*)", typed(f"! PATH={checkout}:$PATH {checkout}/start.sh 2>&1"), re.MULTILINE)
    assert len(commands) == 3 and "\n".join(commands) in (ROOT / "README.md").read_text("utf-8")
