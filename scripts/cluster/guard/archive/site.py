"""Tells a node's files from a copy of them, also while the original is stopped or cannot reach the archive.

A file names its own inode, which a copy does not keep. A snapshot of a whole disk does; see Progress.has_made.
"""

from __future__ import annotations

from pathlib import Path


class Site:
    def __init__(self, scratch: Path, url: str) -> None:
        self.file, self.url = scratch / "site", url

    def is_copy(self) -> bool:
        """A copy may begin another archive."""
        inode, _, url = self.file.read_text().partition(" ") if self.file.exists() else ("", "", "")
        return url == self.url and inode != str(self.file.stat().st_ino)

    def settle(self) -> None:
        if not self.file.exists():
            self.file.touch(0o600)
        if self.file.read_text() != (text := f"{self.file.stat().st_ino} {self.url}"):
            self.file.write_text(text)
