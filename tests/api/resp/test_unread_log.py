"""A reader of standard error that has stopped holds up neither reads nor writes."""

import contextlib
import os
import pty
import re
import select
import subprocess

import pytest

from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, is_error, log_lines
from support.server import binary, child_environment
from support.slow_disk import failing_syncs
from support.wait import until


@contextlib.contextmanager
def full_pipe(server):
    with server.log_reader.paused():
        pipe = os.open(f"/proc/{server.pid}/fd/2", os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"{}\n")
        os.close(pipe)
        yield


def test_a_line_is_in_the_log_before_its_answer_arrives(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    with server.log_reader.paused():
        assert is_error(redis("BGREWRITEAOF"))
        assert "bgrewriteaof" in server.log().lower()


def test_the_store_recovers_from_a_failed_write(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    with full_pipe(server):
        with failing_syncs(server):
            assert is_error(redis("SET", "k", 1))
        assert redis.pipeline([("SET", "k", 2), ("GET", "k")]) == ["OK", b"2"]


def test_the_log_says_how_many_lines_it_has_dropped(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    with full_pipe(server):
        assert all(map(is_error, redis.pipeline([("BGREWRITEAOF",), ("SWAPDB", 0, 1)])))
    with open(f"/proc/{server.pid}/fd/2", "w") as pipe:
        print('{"msg":"drained"}', file=pipe)
    until(lambda: "drained" in server.log(), 30, "the pipe is empty")
    server.stop()
    [notice] = log_lines(server, msg="standard error was full, so the log has a gap")
    assert notice["dropped_lines"] >= 2


@pytest.mark.parametrize("prefix", [(), ("setsid", "--ctty")], ids=["another-terminal", "its-controlling-terminal"])
def test_an_unread_terminal_holds_up_nothing(tmp_path, prefix):
    def read_until(pattern):
        text = b""
        while not (found := re.search(pattern, text, re.DOTALL)):
            assert select.select([screen], [], [], 30)[0], text[-1000:]
            text += os.read(screen, 65536)
        return found

    command = [*prefix, binary(), "serve", "--port", "0", "--data", tmp_path, *REDIS_PORT, "--redis-allow-flush"]
    screen, terminal = pty.openpty()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, screen)
        stack.callback(os.close, terminal)
        server = stack.enter_context(
            subprocess.Popen(command, env=child_environment(), stdin=terminal, stderr=terminal)
        )
        stack.callback(server.kill)
        port = int(read_until(rb"Redis protocol.*?port=(\d+)\s")[1])
        redis = stack.enter_context(RespConnection(("127.0.0.1", port)))
        for _ in range(1_000):  # Each flush is logged.
            assert redis("FLUSHDB") == "OK"
        assert redis.pipeline([("SET", "k", 1), ("PING",)]) == ["OK", "PONG"]
        while select.select([screen], [], [], 0)[0]:
            os.read(screen, 65536)
        server.terminate()
        assert int(read_until(rb"the log has a gap  dropped_lines=(\d+)\s")[1]) > 0
