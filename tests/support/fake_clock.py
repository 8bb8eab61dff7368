"""A wall clock that a test sets, for one process. libfaketime does that."""

from pathlib import Path


def library():
    return next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)


class FakeClock:
    def __init__(self, file):
        self.file = file
        self.set(0)

    def variables(self):
        return {
            "LD_PRELOAD": str(library()),
            "FAKETIME_TIMESTAMP_FILE": str(self.file),
            "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
            "NO_FAKE_STAT": "1",
        }

    def set(self, minutes_ahead):
        """A process notices it when more than one whole second has passed."""
        new = self.file.with_suffix(".new")
        new.write_text(f"{round(minutes_ahead * 60, 3):+}\n")
        new.chmod(0o644)
        new.replace(self.file)
