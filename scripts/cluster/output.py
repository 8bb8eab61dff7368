"""No work depends on its output, which may be a log on a full disk or a pipe whose reader has ended."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Callable
from typing import Any, NoReturn, TextIO

# Python itself exits with this code if it cannot write the end of its output.
OUTPUT_LOST = 120


class Outlet(io.FileIO):
    has_lost_some = False

    def write(self, data: Any) -> int:
        try:
            return os.write(self.fileno(), data)
        except OSError:
            Outlet.has_lost_some = True
            return len(data)


def in_place_of(usual: TextIO | None) -> TextIO:
    """Python has no stream for a descriptor that was closed at its start."""
    if not isinstance(usual, io.TextIOWrapper):
        return open(os.devnull, "w")
    buffer = io.BufferedWriter(Outlet(usual.fileno(), "w", closefd=False))
    by_line = usual.line_buffering or usual.write_through
    return io.TextIOWrapper(buffer, usual.encoding, usual.errors, line_buffering=by_line)


def run(main: Callable[[], int | None]) -> NoReturn:
    """Drops what cannot be written. The exit code is then never 0."""
    sys.stdout, sys.stderr = in_place_of(sys.stdout), in_place_of(sys.stderr)
    code: str | int | None
    try:
        code = main()
    except SystemExit as ending:
        code = ending.code
    sys.stdout.flush()
    sys.exit(code or (OUTPUT_LOST if Outlet.has_lost_some else 0))
