"""The common part of the guard's duties."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .node import Node

REPEAT_COMPLAINT_SECONDS = 600


def say(text: str) -> None:
    with contextlib.suppress(OSError):  # The log may be on the full disk.
        print(f"{time.strftime('%Y-%m-%d %H:%M:%S')} guard: {text}", flush=True)


class Duty:
    """Each duty has its own thread, so one that waits or fails does not delay the others."""

    every_seconds = 1.0

    def __init__(self, node: Node) -> None:
        self.node = node

    def look(self) -> None:
        """One round. An exception is logged, and the next round comes as usual."""
        raise NotImplementedError

    def repeat(self, ended: threading.Event) -> None:
        last_complaint, said_at = "", 0.0
        while not ended.wait(self.every_seconds):
            try:
                self.look()
            except Exception as error:
                complaint = f"{type(self).__name__}: {str(error).strip() or repr(error)}"
                if complaint != last_complaint or time.monotonic() > said_at + REPEAT_COMPLAINT_SECONDS:
                    say(complaint)
                    last_complaint, said_at = complaint, time.monotonic()
