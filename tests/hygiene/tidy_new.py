"""clang-tidy for new C++ files, with the checks and the cache of tidy.py.

A header is checked as part of a source that includes it. Findings in other files do not count, unless the source does
not compile.
"""

import concurrent.futures
import dataclasses
import functools
import hashlib
import json
import os
import re
import tempfile
from collections import defaultdict
from pathlib import Path

import compile_commands
import tidy
from compile_commands import Command
from file_kinds import SUFFIXES, Language
from lint_run import ROOT, CannotCheck, run
from lint_tools import from_pypi
from new_files import fields, git
from support import pypi

DIAGNOSTIC = re.compile(r"^(?:(.+?):(\d+:\d+): )?((?:warning|error): .*\[.+\])$", re.MULTILINE)
files_read = functools.cache(Command.files_read)


def includers_in(repository: Path) -> compile_commands.Includers:
    names = fields(git(repository, "ls-files", "-z", "--cached", "--others", "--exclude-standard"))
    paths = [repository / name for name in names]
    return compile_commands.Includers([p for p in paths if p.suffix in SUFFIXES[Language.CPP] and p.is_file()])


def assign(repository: Path, files: list[Path], commands: dict[Path, Command]) -> dict[Command, set[Path]]:
    """The files that each command checks. Files that no command reads are left out."""
    jobs = defaultdict(set, {commands[file]: {file} for file in files if file in commands})
    includers = includers_in(repository)
    for header in (file for file in files if file not in commands):
        candidates = [commands[source] for source in includers.of(header) if source in commands]
        candidates.sort(key=lambda command: command not in jobs)  # A source that is checked anyway costs nothing.
        if chosen := next((command for command in candidates if header in files_read(command)), None):
            jobs[chosen].add(header)
    return jobs


def mark_of(command: Command, files: set[Path]) -> Path:
    """This file exists if the same check was clean before."""
    parts = [pypi.version("clang-tidy"), command.command, *sorted(map(str, files))]
    digest = hashlib.sha256("\n".join(parts).encode())
    for path in [ROOT / ".clang-tidy", *sorted(files_read(command))]:
        digest.update(path.read_bytes() if path.exists() else b"missing")
    return tidy.CACHE / digest.hexdigest()


def check(program: Path, repository: Path, command: Command, files: set[Path]) -> list[str]:
    mark = mark_of(command, files)
    if mark.exists():
        return []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "compile_commands.json").write_text(json.dumps([dataclasses.asdict(command)]))
        options = ["-p", folder, "--quiet", f"--config-file={ROOT / '.clang-tidy'}", "--header-filter=.*"]
        done = run([program, *options, command.file], Path(command.directory), statuses=(0, 1))
    findings = []
    for name, position, message in DIAGNOSTIC.findall(done.stdout):
        path = Path(command.directory, name or command.file).resolve()
        if path in files or message.startswith("error"):
            findings.append(f"{os.path.relpath(path, repository)}:{position or 1}: {message}")
    if done.returncode != 0 and not findings:
        raise CannotCheck(f"clang-tidy failed on {command.file}:\n{done.stdout}{done.stderr}")
    if not findings:
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch()
    return findings


def clang_tidy(repository: Path, files: list[Path], builds: list[Path]) -> list[str]:
    jobs = assign(repository, [repository / file for file in files], compile_commands.load(builds))
    covered = {file for checked in jobs.values() for file in checked}
    findings = [
        f"{file}:1: no compile command in {', '.join(map(str, builds))} reads this file, so clang-tidy cannot check "
        "it. Add it to a target and run CMake again, or add --build with a folder that has its target."
        for file in files
        if repository / file not in covered
    ]
    program = from_pypi("clang-tidy")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for lines in pool.map(functools.partial(check, program, repository), jobs.keys(), jobs.values()):
            findings += lines
    return findings
