"""Imports into a folder of a shared server, and what arrived there."""

import base64
import json
from pathlib import Path
from typing import Any

from support.commands import Done, finish, start, url_of


class Folder:
    def __init__(self, server: Any, prefix: str, scratch: Path) -> None:
        self.server, self.prefix, self.scratch = server, prefix, scratch

    def run(self, command: str, *arguments: object) -> Done:
        return finish(start(command, "--url", url_of(self.server), "--prefix", self.prefix, *arguments))

    def take(self, content: str | bytes, *arguments: object, name: str = "file") -> Done:
        """The name has no ending, so that only the content tells the format."""
        file = self.scratch / name
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return self.run("import", file, *arguments)

    def entries(self) -> dict[str, dict[str, Any]]:
        done = self.run("export")
        assert done.code == 0, done
        entries = [json.loads(line) for line in done.out.split("\n")[:-2]]
        return {entry["key"].removeprefix(self.prefix): entry for entry in entries}

    def values(self) -> dict[str, str]:
        return {
            key: base64.b64decode(entry["value_base64"]).decode(errors="backslashreplace")
            for key, entry in self.entries().items()
        }
