"""Without a setting, the log is JSON for programs and text for people. Other tests always name the format."""

import json
import os
import pty
import re
import select
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support.server import binary, child_environment
from support.wait import SCALE

pytestmark = pytest.mark.usefixtures("owns_process")
DEFAULTS = pytest.mark.parametrize("flags", [(), ("--log-format", "auto")], ids=["unset", "auto"])


def first_line(make_ends: Callable[[], tuple[int, int]], data: Path, flags: tuple[str, ...]) -> str:
    reading, writing = make_ends()
    command = [binary(), "serve", "--port", "0", "--data", data, *flags]
    with open(reading) as log, subprocess.Popen(command, env=child_environment(None), stderr=writing) as server:
        os.close(writing)
        try:
            assert select.select([log], [], [], 60 * SCALE)[0], "the server has logged nothing"
            return log.readline()
        finally:
            server.kill()


@DEFAULTS
def test_a_pipe_gets_json(tmp_path: Path, flags: tuple[str, ...]) -> None:
    assert json.loads(first_line(os.pipe, tmp_path / "data", flags)).keys() >= {"time", "level", "msg"}


@DEFAULTS
def test_a_terminal_gets_text(tmp_path: Path, flags: tuple[str, ...]) -> None:
    assert re.match(r"\d\d:\d\d:\d\d\.\d+ ", first_line(pty.openpty, tmp_path / "data", flags))
