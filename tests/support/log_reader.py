"""Reads a server's standard error."""

import contextlib
import os
import select
import threading
from collections.abc import Callable, Iterator
from typing import IO


class LogReader:
    """A thread keeps the pipe empty. It may lag, so each caller first reads what is left in the pipe.

    So a line that the server wrote before an answer is there when the test has that answer.
    """

    def __init__(self, on_line: Callable[[str], None]) -> None:
        self._on_line = on_line
        self._lock = threading.RLock()
        self._pipe: IO[bytes] | None = None
        self._lines: list[str] = []
        self._rest = b""

    def follow(self, pipe: IO[bytes]) -> None:
        """Reads until the last writer has closed the pipe, and closes it too."""
        os.set_blocking(pipe.fileno(), False)
        with self._lock:
            self._pipe = pipe
        waiting = select.poll()
        waiting.register(pipe, select.POLLIN)
        with pipe:
            while waiting.poll() and self._take(pipe):
                pass

    def lines(self) -> list[str]:
        with self._lock:
            if self._pipe:
                self._take(self._pipe)
            return list(self._lines)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """The thread reads nothing meanwhile."""
        with self._lock:
            yield

    def _take(self, pipe: IO[bytes]) -> bool:
        """Returns False at the end of the pipe."""
        with self._lock:
            try:
                # One read is enough, because a pipe holds no more than this.
                text = os.read(pipe.fileno(), 1 << 20)
            except BlockingIOError:
                return True
            *lines, self._rest = (self._rest + text).split(b"\n")
            if not text and self._rest:
                lines, self._rest = [self._rest], b""
            if not text and self._pipe is pipe:
                self._pipe = None
            for line in lines:
                self._lines.append(line.decode("utf-8", "replace"))
                self._on_line(self._lines[-1])
            return bool(text)
