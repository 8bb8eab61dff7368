"""Remembers that a data directory has not passed its check yet."""

from pathlib import Path

ATTEMPTED = "attempted\n"
STORING = "storing\n"


class FirstStart:
    """The file `unchecked` exists from the first start until a check has passed. So a start that fails, is interrupted
    or starts only some parts leaves the check to the next one."""

    def __init__(self, data: Path) -> None:
        self.file = data / "unchecked"

    def begin(self) -> None:
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.touch()

    def needs_check(self) -> bool:
        return self.file.exists()

    def attempt(self) -> None:
        """Call it before the whole system is started."""
        if self.needs_check() and self.file.read_text() != STORING:
            self.file.write_text(ATTEMPTED)

    def stores_writes(self) -> None:
        """The store has taken a write. So it may get the user's data too, even if the rest of the check fails."""
        self.file.write_text(STORING)

    def has_failed(self) -> bool:
        """The whole system was started but has never stored a write, so the user may still choose another store. A
        cluster that was only ever used in parts has not failed, and keeps its store."""
        return self.needs_check() and self.file.read_text() == ATTEMPTED

    def passed(self) -> None:
        self.file.unlink(missing_ok=True)
