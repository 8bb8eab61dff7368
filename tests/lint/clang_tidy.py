"""Runs clang-tidy on the sources that a list of files affects.

Findings count in new files, and in all that the program's sources read. Any other source must only compile.

A clean result is remembered under a digest of the tool, its configuration, the command and every file that the source
reads. The digest leaves out the place of the checkout, so it holds in a new folder too.
"""

import concurrent.futures
import dataclasses
import functools
import hashlib
import os
import re
from pathlib import Path

import compile_commands
from compile_commands import Command
from file_kinds import is_test
from lint_run import ROOT, CannotCheck, run
from lint_tools import from_debian
from selection import Selection
from support.cache import CACHE

TOOL = "clang-tidy-22"
CONFIGURATION = ROOT / ".clang-tidy"
DIAGNOSTIC = re.compile(r"^(?:(.+?):(\d+:\d+): )?((?:warning|error): .*\[.+\])$", re.MULTILINE)
# A source takes up to 15 s, and a header can have hundreds of users. Unchanged users fill a run only up to this size.
SOURCES_WITH_USERS_MAX = 6


@functools.cache
def tool_version() -> str:
    """The later lines of its output name this machine's processor."""
    return run([from_debian(TOOL), "--version"], ROOT).stdout.strip().partition("\n")[0]


@functools.cache
def digest_of(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


@dataclasses.dataclass(eq=False)
class Source:
    repository: Path
    command: Command
    reads: frozenset[Path]  # This is empty if the source cannot be preprocessed.
    judged: frozenset[Path]  # Findings count in these files.

    @functools.cached_property
    def mark(self) -> Path:
        """This file exists if the same check was clean before."""
        parts = [tool_version(), digest_of(CONFIGURATION), self.command.command]
        parts += (f"{path} {path in self.judged} {digest_of(path)}" for path in self.reads)
        portable = sorted(part.replace(str(self.repository), "") for part in parts)
        return CACHE / "clang-tidy" / hashlib.sha256("\n".join(portable).encode()).hexdigest()

    def check(self) -> list[str]:
        with compile_commands.database([self.command]) as path:
            options = [f"-p={path.parent}", "--quiet", f"--config-file={CONFIGURATION}", "--header-filter=.*"]
            done = run([from_debian(TOOL), *options, self.command.file], self.repository, statuses=(0, 1))
        findings = []
        for name, position, message in DIAGNOSTIC.findall(done.stdout):
            path = Path(self.command.directory, name or self.command.file).resolve()
            if path in self.judged or message.startswith("error"):
                findings.append(f"{os.path.relpath(path, self.repository)}:{position or 1}: {message}")
        if findings:
            return findings
        if done.returncode != 0 or not self.reads:
            raise CannotCheck(f"clang-tidy or its scanner failed on {self.command.file}:\n{done.stdout}{done.stderr}")
        self.mark.parent.mkdir(parents=True, exist_ok=True)
        self.mark.touch()
        return []


def is_of_the_program(file: Path) -> bool:
    return file.parts[0] == "src" and not is_test(file)


def sources_of(repository: Path, builds: list[Path], selection: Selection) -> dict[Path, Source]:
    present = {repository / file for file in selection.present}
    new = {repository / file for file in selection.new}
    commands = {path: command for path, command in compile_commands.load(builds).items() if path in present}
    files_read = compile_commands.files_read(commands.values())
    sources = {}
    for path, command in commands.items():
        reads = files_read.get(path, frozenset())
        judged = present if is_of_the_program(path.relative_to(repository)) else new
        sources[path] = Source(repository, command, reads, reads & judged)
    return sources


def covering(files: list[Path], sources: dict[Path, Source]) -> list[Source]:
    """Chooses a source for each file, in their order, after those that cannot be preprocessed."""
    chosen = [source for source in sources.values() if not source.reads]
    named = {sources[file] for file in files if file in sources}
    for file in files:
        # A source that is checked anyway costs nothing. Otherwise the one that includes least is the quickest.
        readers = {
            source: (file not in source.judged, source not in named, len(source.reads))
            for source in sources.values()
            if file in source.reads
        }
        if readers:
            chosen.append(min(readers, key=readers.get))
            named.add(chosen[-1])
    return list(dict.fromkeys(chosen))


def due_for(files: list[Path], sources: dict[Path, Source], selection: Selection) -> list[Source]:
    due = [source for source in covering(files, sources) if not source.mark.exists()]
    if selection.is_everything:
        return due
    users = [s for s in sources.values() if s not in due and not s.reads.isdisjoint(files) and not s.mark.exists()]
    room = max(0, SOURCES_WITH_USERS_MAX - len(due))
    if len(users) <= room:
        return due + users
    print(f"clang-tidy: {len(users)} unchanged users of changed headers are left to ./test.sh lint", flush=True)
    return due


def check_all(due: list[Source], fail_fast: bool) -> list[str]:
    findings: list[str] = []
    pool = concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0)))
    try:
        for count, lines in enumerate(pool.map(Source.check, due), 1):
            findings += lines
            if findings and fail_fast:
                break
            if count % 25 == 0:
                print(f"  {count} of {len(due)}", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    return list(dict.fromkeys(findings))  # Each user of a header reports its findings.


def clang_tidy(
    repository: Path, files: list[Path], selection: Selection, builds: list[Path] | None, fail_fast: bool
) -> list[str]:
    sources = sources_of(repository, builds or [compile_commands.configure(repository)], selection)
    due = due_for([repository / file for file in files], sources, selection)
    print(f"clang-tidy: sources to check: {len(due)}", flush=True)
    if findings := check_all(due, fail_fast):
        return findings
    covered = frozenset().union(*(source.reads for source in sources.values()))
    return [
        f"{file}:1: no compile command reads this file, so clang-tidy cannot check it. Add it to a target."
        for file in files
        if file in selection.new and repository / file not in covered
    ]
