"""The watch of Store."""

from __future__ import annotations

import contextlib
import threading
from typing import cast

from .blocking_network import BlockingNetwork, Interrupted, run
from .entries import Change
from .watcher import Watcher


class Watch:
    """An iterator over changes, for one thread. Any thread can end it with `close()`."""

    def __init__(self, watcher: Watcher):
        self._watcher = watcher
        self._is_closed = False
        self._reading = threading.Lock()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Change:
        change = None
        try:
            with self._reading, contextlib.suppress(Interrupted):
                change = None if self._is_closed else run(self._watcher.next())
        finally:
            if change is None or self._is_closed:
                self.close()
        if change is None:
            raise StopIteration
        return change

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self._watcher.close()

    def close(self) -> None:
        """Ends the iteration, also while it waits for a change."""
        self._is_closed = True
        for network in self._watcher.networks:
            cast(BlockingNetwork, network).interrupt()
        if self._reading.acquire(blocking=False):  # otherwise the reader closes the connection
            self._watcher.close()
            self._reading.release()
