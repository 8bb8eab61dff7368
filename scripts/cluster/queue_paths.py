"""Each quorum queue notes the absolute path of its files. So the broker of a copied folder would write into the
original's queues, and that of a moved one would not find its own."""

from __future__ import annotations

import os
import re
from pathlib import Path

from cluster.settings import write_private

# Erlang writes a path as a string, or as a list of numbers.
NOTED_PATH = re.compile(rb'(\b(?:wal_)?data_dir =>\s*)(?:"(?:[^"\\]|\\.)*"|\[[\d,\s]*\])')


def erlang_string(text: str) -> bytes:
    escaped = re.sub(r"[^\w/@. -]", lambda found: f"\\x{{{ord(found[0]):x}}}", text, flags=re.ASCII)
    return f'"{escaped}"'.encode()


def with_path(config: bytes, folder: Path) -> bytes:
    return NOTED_PATH.sub(lambda found: found[1] + erlang_string(str(folder)), config)


def point_at_own_files(database: Path) -> None:
    """The broker must not run. A queue without its file `config` is lost, so the new one is synced first."""
    for file in database.glob("*/quorum/*/*/config"):
        noted = file.read_bytes()
        if (wanted := with_path(noted, file.parents[1])) != noted:
            new, status = file.with_name("config.moved"), file.stat()
            write_private(new, wanted, (status.st_uid, status.st_gid))
            with new.open("rb") as written:
                os.fsync(written.fileno())
            new.replace(file)
