"""Help for people who type commands."""

import os
import pty
import select
import shutil
import subprocess

import pytest

from support.wait import until


@pytest.mark.parametrize("command", ["CLIENT", "COMMAND", "CONFIG", "OBJECT", "SCRIPT", "SLOWLOG"])
def test_the_help_that_an_error_recommends_lists_subcommands_that_exist(redis, command):
    assert redis(command, "nonsense").text.endswith(f"Try {command} HELP.")
    _, *usages = redis(command, "HELP")
    assert usages
    for usage in usages:
        # FLUSH refuses these arguments, so the scripts of other tests stay.
        arguments = ["GET", "x"] if "<" in usage or "FLUSH" in usage else []
        assert "unknown subcommand" not in str(redis(command, usage.split()[0], *arguments)), usage


def test_redis_cli_explains_a_command(server):
    if not shutil.which("redis-cli"):
        pytest.skip("redis-cli is not installed")
    host, port = server.redis_address
    keyboard, terminal = pty.openpty()
    environment = {"PATH": os.environ["PATH"], "TERM": "dumb", "REDISCLI_HISTFILE": os.devnull}
    screen = bytearray()

    def shows(text):
        while select.select([keyboard], [], [], 0)[0]:
            screen.extend(os.read(keyboard, 4096))
        return text in screen

    command = ["redis-cli", "-h", host, "-p", str(port)]
    with subprocess.Popen(command, env=environment, stdin=terminal, stdout=terminal, stderr=terminal) as cli:
        try:
            os.write(keyboard, b"help set\n")
            until(lambda: shows(b"group:"), 20, "the help for SET")
        finally:
            cli.kill()
            os.close(keyboard)
            os.close(terminal)
    assert b"key value [NX" in screen, screen.decode()
