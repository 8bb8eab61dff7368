"""The compile commands of Clang builds, and the files that each one reads. The builds need only be configured."""

import contextlib
import dataclasses
import functools
import json
import os
import re
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

from lint_run import CannotCheck, run
from lint_tools import from_debian


@dataclasses.dataclass(frozen=True)
class Command:
    """One entry of compile_commands.json."""

    directory: str
    command: str
    file: str


def configure(repository: Path) -> Path:
    """Returns a build folder that has a command for each source of the project."""
    run(["bash", "-c", ". scripts/packages.sh && need_packages build lint && cmake --preset lint"], repository)
    return repository / "build/lint"


def load(builds: list[Path]) -> dict[Path, Command]:
    """Maps each source file to its command in the first build that has one."""
    commands: dict[Path, Command] = {}
    for build in builds:
        try:
            entries = json.loads((build / "compile_commands.json").read_text())
        except (OSError, ValueError) as why:
            raise CannotCheck(f"{build} is not a configured build: {why}") from None
        for entry in entries:
            command = Command(entry["directory"], entry["command"], entry["file"])
            commands.setdefault(Path(command.directory, command.file).resolve(), command)
    return commands


@contextlib.contextmanager
def database(commands: Iterable[Command]) -> Iterator[Path]:
    """Writes a temporary compile_commands.json."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "compile_commands.json")
        path.write_text(json.dumps([dataclasses.asdict(command) for command in commands]))
        yield path


@functools.cache
def path_in_rule(word: str) -> Path:
    return Path(os.path.realpath(re.sub(r"\\([ #])", r"\1", word).replace("$$", "$")))


def files_read(commands: Iterable[Command]) -> dict[Path, frozenset[Path]]:
    """Maps each source to itself and all that it includes. A source that cannot be preprocessed is left out."""
    with database(commands) as path:
        scan = run([from_debian("clang-scan-deps-22"), f"--compilation-database={path}"], path.parent, statuses=(0, 1))
    found = {}
    for rule in scan.stdout.replace("\\\n", " ").splitlines():
        _, source, *headers = map(path_in_rule, re.split(r"(?<!\\) +", rule.strip()))
        found[source] = frozenset([source, *headers])
    return found
