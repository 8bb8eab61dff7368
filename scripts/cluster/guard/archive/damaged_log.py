"""Tells why a replay has ended early. That also happens at a known gap and in an outage, which need no new copy."""

from __future__ import annotations

import contextlib
import hashlib
import re
from pathlib import Path

from .repository import Damaged, Repository

FILES_CHECKED = 3  # PostgreSQL reads ahead, and a record can go on in the next file.


def has_met_damage(repository: Repository, data: Path, server_log: str) -> bool:
    """The archive's name of each file has the SHA-1 of its content. pgBackRest does not compare them when it reads."""
    names = sorted(set(re.findall(r"\b[0-9A-F]{24}\b", server_log)), key=lambda name: name[8:])
    top = f"archive/{repository.system}/{(data / 'PG_VERSION').read_text().strip()}-1"
    fetched = data / "fetched"
    for name in names[-FILES_CHECKED:]:
        with contextlib.suppress(OSError):
            try:
                repository.call("archive-get", f"--pg1-path={data}", name, str(fetched))
            except Damaged:
                return True
            digest = hashlib.sha1(fetched.read_bytes(), usedforsecurity=False).hexdigest()
            stored = [file for file in repository.sizes(f"{top}/{name[:16]}") if file.startswith(f"{name}-")]
            if stored and not any(digest in file for file in stored):
                return True
    return False
