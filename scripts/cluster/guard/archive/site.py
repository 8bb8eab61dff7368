"""Tells a node's files from a copy of them, also while the original is stopped or cannot reach the archive.

A file names its own inode, which a copy does not keep. A snapshot of a whole disk does; see Progress.has_made.
"""

from __future__ import annotations

from pathlib import Path


class Site:
    def __init__(self, scratch: Path, url: str) -> None:
        self.file, self.url = scratch / "site", url

    def noted(self) -> tuple[str, str]:
        """Returns the inode and the archive that the file names."""
        inode, _, url = (self.file.read_text() if self.file.exists() else "").partition(" ")
        return inode, url

    def is_copy(self) -> bool:
        inode, _ = self.noted()
        return bool(inode) and inode != str(self.file.stat().st_ino)

    def has_same_url(self) -> bool:
        return self.noted()[1] == self.url

    def settle(self) -> None:
        if not self.file.exists():
            self.file.touch(0o600)
        if self.file.read_text() != (text := f"{self.file.stat().st_ino} {self.url}"):
            self.file.write_text(text)
