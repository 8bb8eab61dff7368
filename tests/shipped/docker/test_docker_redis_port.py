"""./start.sh --docker --redis-port N."""

import contextlib
import os
import re
import subprocess
import sys

import pytest

from cluster.settings import ROOT
from docker_stack import Stack, run_script
from support.client import Client
from support.resp import RespConnection
from support.wait import until


def connect(stack: Stack) -> RespConnection:
    """HAProxy may have been restarted just now, and needs a moment to find the APIs."""
    address = ("127.0.0.1", stack.redis_port)

    def answers() -> bool:
        with contextlib.suppress(OSError), RespConnection(address) as redis:
            return bool(redis("EXISTS", "any") == 0)
        return False

    until(answers, 120, "the Redis port to answer", every=0.2)
    return RespConnection(address)


def test_the_first_start_checks_the_port_and_prints_a_line_that_works(stack: Stack) -> None:
    words = vars(stack)["first_words"]
    assert re.search("check passed: .*Redis port", words), words
    [line] = re.findall(r"redis-cli .*", words)
    connect(stack).close()
    assert subprocess.run(line, shell=True, capture_output=True, text=True, timeout=60, check=True).stdout == "OK\n"
    with contextlib.closing(Client(stack.front())) as client:
        assert client.get("hello", {"Cache-Control": "no-cache"}, "?raw").body == b"world"


@pytest.mark.repeats
def test_the_redis_protocol_through_the_published_port(stack: Stack) -> None:
    connect(stack).close()
    variables = {
        "ARMAZEM_URL": f"http://127.0.0.1:{stack.port}",
        "ARMAZEM_REDIS_URL": f"redis://127.0.0.1:{stack.redis_port}",
        "ARMAZEM_URL_VIA_PROXY": "1",
    }
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-q",
            "-rfE",
            "-p",
            "no:cacheprovider",
            "-c",
            "tests/pytest.ini",
            "tests/api/resp",
        ],
        cwd=ROOT,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1800,
        check=False,
    )
    print(done.stdout.strip().splitlines()[-1])
    assert done.returncode == 0, done.stdout[-30000:]


def test_the_port_is_turned_off_and_on_and_the_data_stays(stack: Stack) -> None:
    with connect(stack) as redis:
        assert redis("SET", "kept", "yes") == "OK"
    code, text = run_script("start.sh", "--data", stack.data, "--redis-port", "none")
    assert code == 1 and "stop the system first" in text, text
    try:
        stack.stop()
        assert "redis-cli" not in stack.start("--redis-port", "none")
        assert all(stack.redis_port not in one["ports"] for one in stack.containers())
    finally:
        stack.stop()
        stack.start()
    with connect(stack) as redis:
        assert redis("GET", "kept") == b"yes"
