"""Plain ./start.sh notices a taken port before it installs or builds anything."""

import contextlib
import re
import shutil
import socket
import subprocess

import pytest

from cluster.ports import pick_base
from support.server import ROOT, child_environment

BUILDS = "the build begins"


@pytest.fixture
def start(tmp_path):
    """In a checkout that has no program, and whose installation of packages only says that it was reached."""
    scripts = "scripts/options.sh", "scripts/address.sh", "scripts/build.sh"
    for name in "start.sh", "docs/reference/configuration.md", *scripts:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "scripts/packages.sh").write_text(f"need_packages() {{ echo '{BUILDS}'; exit 1; }}\n")

    def run(*options, **variables):
        command = [tmp_path / "start.sh", *map(str, options)]
        environment = child_environment(variables)
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 1, done
        return done.stdout + done.stderr

    return run


@contextlib.contextmanager
def listener(address, dual=False):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    if family == socket.AF_INET6 and not socket.has_dualstack_ipv6():
        pytest.skip("this machine has no IPv6")
    with socket.create_server((address, pick_base()), family=family, dualstack_ipv6=dual) as server:
        yield server.getsockname()[1]


def assert_refused(text, port, option="--port"):
    assert re.fullmatch(rf"error: port {port} is taken[^.\n]* {option} N\.\n", text), text


@pytest.mark.parametrize(
    ("other", "dual", "listen", "taken"),
    [
        ("127.0.0.1", False, "127.0.0.1", True),
        ("127.0.0.1", False, "0.0.0.0", True),
        ("0.0.0.0", False, "127.0.0.2", True),
        ("::", True, "127.0.0.1", True),
        ("::", False, "::1", True),
        ("127.0.0.2", False, "127.0.0.1", False),
        ("::", False, "127.0.0.1", False),
    ],
)
def test_only_a_listener_in_the_way_stops_the_start(start, other, dual, listen, taken):
    with listener(other, dual) as port:
        text = start("--port", port, "--listen", listen)
    if taken:
        assert_refused(text, port)
    else:
        assert text == f"{BUILDS}\n"


def test_the_redis_port_is_checked_too(start, tmp_path):
    config = tmp_path / "armazem.toml"
    with listener("127.0.0.1") as port:
        config.write_text(f"redis-port = {port}\n")
        assert_refused(start("--port", 0, "--redis-port", port), port, "--redis-port")
        assert_refused(start("--port", 0, ARMAZEM_REDIS_PORT=str(port)), port, "--redis-port")
        assert_refused(start("--port", 0, "--config", config), port, "--redis-port")
        assert start("--port", 0, "--config", config, "--redis-port", "none") == f"{BUILDS}\n"


def test_the_port_may_come_from_the_environment_or_a_file(start, tmp_path):
    config = tmp_path / "armazem.toml"
    with listener("127.0.0.1") as port:
        assert_refused(start(ARMAZEM_PORT=str(port)), port)
        for line in f"port = {port}  # ours\n", f'port="{port}"\r\n':
            config.write_text(f"# port = 1\n{line}")
            assert_refused(start("--config", config), port)
        assert start("--config", config, "--port", 0) == f"{BUILDS}\n"
