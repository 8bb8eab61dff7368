"""Runs a program that serves HTTP on loopback, and reads its pages."""

import contextlib
import http.client
import json
import os
import signal
import socket
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support.wait import SCALE, until


@dataclass(frozen=True)
class WebProgram:
    port: int

    def text(self, path: str, body: object = None, **headers: str) -> str:
        """With a body, it sends a POST: of bytes as they are, and of anything else as JSON."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60 * SCALE)) as connection:
            if body is None:
                connection.request("GET", path, headers=headers)
            elif isinstance(body, bytes):
                connection.request("POST", path, body, headers)
            else:
                connection.request("POST", path, json.dumps(body), {**headers, "Content-Type": "application/json"})
            answer = connection.getresponse()
            text = answer.read().decode()
        assert answer.status in (200, 201, 202), (path, answer.status, text[:2000])
        return text

    def json(self, path: str, body: object = None, **headers: str) -> Any:
        return json.loads(self.text(path, body, **headers))


@contextlib.contextmanager
def serving(command: Sequence[object], port: int, environment: dict[str, str], home: Path) -> Iterator[WebProgram]:
    """The command must listen on `port`. It and its children are killed at the end."""

    def listens() -> bool:
        assert process.poll() is None, f"{command[0]} has ended"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(
        list(map(str, command)),
        cwd=home,
        env={**environment, "HOME": str(home)},
        stdin=subprocess.DEVNULL,
        start_new_session=True,
    ) as process:
        try:
            until(listens, 180, f"{command[0]} listens", every=0.1)
            yield WebProgram(port)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
