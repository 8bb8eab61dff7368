"""The compile commands of Clang builds, and the files that each one reads. The builds need only be configured."""

import dataclasses
import json
import re
import shlex
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from lint_run import CannotCheck, run
from tidy import without_precompiled_headers


@dataclasses.dataclass(frozen=True)
class Command:
    """One entry of compile_commands.json."""

    directory: str
    command: str
    file: str

    def files_read(self) -> frozenset[Path]:
        """Asks the preprocessor, because ninja's notes are missing or out of date in a partly built folder."""
        words = shlex.split(self.command)
        output = words.index("-o")
        del words[output : output + 2]
        rule = run([*words, "-M", "-MG", "-w"], Path(self.directory)).stdout
        names = shlex.split(rule.replace("\\\n", " "))[1:]
        return frozenset(Path(self.directory, name).resolve() for name in names)


def load(builds: list[Path]) -> dict[Path, Command]:
    """Source file → its command in the first build that has one."""
    commands: dict[Path, Command] = {}
    for build in builds:
        try:
            entries = json.loads((build / "compile_commands.json").read_text())
        except (OSError, ValueError) as why:
            raise CannotCheck(
                f"New C++ files need the compile commands of a Clang build ({why}). "
                "Run `cmake --preset asan`, or name another folder with --build."
            ) from None
        for entry in entries:
            command = Command(entry["directory"], without_precompiled_headers(entry["command"]), entry["file"])
            commands.setdefault(Path(command.directory, command.file).resolve(), command)
    return commands


class Includers:
    """Guesses from the `#include` lines which files include a header. Command.files_read has the exact answer."""

    def __init__(self, files: list[Path]) -> None:
        self._by_name: dict[str, list[Path]] = defaultdict(list)
        for file in files:
            for name in re.findall(r'^\s*#\s*include\s*["<](.+?)[">]', file.read_text(errors="replace"), re.MULTILINE):
                self._by_name[Path(name).name].append(file)

    def of(self, header: Path) -> Iterator[Path]:
        """Direct includers come first."""
        found = [header]
        for file in found:
            for includer in self._by_name[file.name]:
                if includer not in found:
                    found.append(includer)
                    yield includer
