"""./start.sh --docker --new-passwords, while our library writes to the system."""

import os
import signal
import subprocess

import pytest

from cluster.password_change import AS_TWINS
from cluster.settings import ROOT
from docker_stack import SCRIPT_SECONDS, Stack
from support.live_changes import steady_writers
from support.old_passwords import Servers, passwords_in, reached_step
from support.wait import until


@pytest.fixture
def small_stack(reader, images, tmp_path):
    stack = Stack(tmp_path / "passwords", images, "patroni")
    try:
        stack.start("--image", reader.name, "--api", 1, "--workers", 1)
        yield stack
    finally:
        stack.stop("--wipe")


def servers_of(stack):
    def addresses(first, count, port):
        return [f"{stack.deployment.address(first + at)}:{port}" for at in range(count)]

    def takes_cookie(cookie):
        return stack.inside("rabbitmq-3", "rabbitmqctl", "--erlang-cookie", cookie, "eval", "ok.")[0] == 0

    found = {"redis": addresses(141, 6, 6379), "rabbitmq": addresses(151, 3, 15672)}
    found |= {"postgres": addresses(161, 3, 5432), "patroni": addresses(161, 3, 8008), "etcd": addresses(181, 3, 2379)}
    return Servers(found, takes_cookie)


@pytest.mark.slow
def test_no_write_fails_and_a_repetition_finishes_an_interrupted_change(small_stack):
    stack = small_stack
    secrets, options = stack.data / "secrets", ["--image", stack.image, "--new-passwords"]
    old = passwords_in(secrets)
    with steady_writers(f"http://127.0.0.1:{stack.port}", None):
        command = [ROOT / "start.sh", "--docker", "--data", stack.data, *options]
        with subprocess.Popen(command, start_new_session=True) as process:
            until(lambda: process.poll() is not None or reached_step(secrets) == AS_TWINS, SCRIPT_SECONDS, "step 2")
            os.killpg(process.pid, signal.SIGKILL)
        assert "All inner passwords are new" in stack.script("start.sh", *options)
    servers_of(stack).assert_changed(old, passwords_in(secrets))
    stack.script("start.sh", "--status")
