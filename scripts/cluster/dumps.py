"""Dump files of PostgreSQL: writing one, and checking one without a database."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Protocol

from cluster.postgres import DATABASE

DUMP_SECONDS_MAX = 24 * 3600
# Every schema has these. The server knows the rest of its own.
TABLES = ("armazem_meta", "armazem_records")


class BadDump(RuntimeError):
    """The file cannot be restored. The cluster's data has not been touched."""

    def __init__(self, file: Path, reason: str) -> None:
        super().__init__(f"{file} cannot be restored: {reason}\nNo data was changed. Use another backup.")


class Server(Protocol):
    """PostgreSQL and its client programs, native or in containers."""

    def sql(self, text: str, database: str = "postgres") -> str:
        """Runs a script as the operator and returns its unaligned output. Raises RuntimeError."""

    def psql(self, database: str = "postgres") -> tuple[list[str], dict[str, str]]:
        """Returns the command and the environment with which `sql` runs its script."""

    def client(self, name: str, logs_in: bool) -> tuple[list[str], dict[str, str]]:
        """Command and environment of a program. It logs in as the owner of the database, so that a dump can do no more
        than Armazém itself. Without `logs_in`, the server need not run."""


def run(
    server: Server, program: str, *arguments: str, source: Path | None = None, target: int = subprocess.PIPE
) -> subprocess.CompletedProcess[str]:
    """The dump passes through standard input or output, because a program in a container cannot open the file."""
    command, environment = server.client(program, any(argument.startswith("--dbname=") for argument in arguments))
    try:
        with open(source or os.devnull, "rb") as given:
            done = subprocess.run(
                [*command, *arguments],
                env=environment,
                stdin=given,
                stdout=target,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
                timeout=DUMP_SECONDS_MAX,
                check=False,
            )
        return subprocess.CompletedProcess([program, *arguments], done.returncode, done.stdout, done.stderr)
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{program} did not end within {DUMP_SECONDS_MAX // 3600} hours") from None


def complaint_of(done: subprocess.CompletedProcess[str]) -> str:
    """Only the first line: the next ones may quote a stored value."""
    return done.stderr.strip().partition("\n")[0] or f"{done.args[0]} ended with code {done.returncode}"


def fault_of(server: Server, file: Path) -> str | None:
    """Reads the whole file. The rows are compressed, and so have checksums."""
    if not file.is_file():
        return "it is not a file" if file.exists() else "it does not exist"
    if not os.access(file, os.R_OK):
        return "this user may not read it"
    listed = run(server, "pg_restore", "--list", source=file)
    if listed.returncode:
        return complaint_of(listed)
    defined = set(re.findall(r"^\d+; \d+ \d+ TABLE (?!DATA )\S+ (\S+)", listed.stdout, re.MULTILINE))
    filled = set(re.findall(r"^\d+; \d+ \d+ TABLE DATA \S+ (\S+)", listed.stdout, re.MULTILINE))
    if missing := [table for table in TABLES if table not in defined]:
        return f"it does not define the table {missing[0]}, so it is no whole dump of Armazém"
    if empty := sorted(defined - filled):
        return f"it was made without the rows of {empty[0]}"
    read = run(server, "pg_restore", f"--file={os.devnull}", source=file)
    return complaint_of(read) if read.returncode else None


def names_kept_database(file: Path) -> bool:
    """A restore also takes the name under which an earlier one has kept the data that it replaced."""
    return bool(re.fullmatch(rf"{DATABASE}_before_[0-9]{{8}}_[0-9]{{6}}", file.name)) and not os.path.lexists(file)


def check(server: Server, file: Path) -> None:
    if not names_kept_database(file) and (fault := fault_of(server, file)):
        raise BadDump(file, fault)


def require_new(file: Path) -> None:
    if os.path.lexists(file):
        raise FileExistsError(f"{file} exists, and a backup never replaces a file; choose another name.")
    if not file.parent.is_dir():
        raise FileNotFoundError(f"the folder {file.parent} does not exist; create it, or choose another one.")


def write(server: Server, file: Path, during_dump: AbstractContextManager[None] | None = None) -> None:
    with new_file(server, file) as descriptor, during_dump or nullcontext():
        done = run(server, "pg_dump", "--format=custom", f"--dbname={DATABASE}", target=descriptor)
        if done.returncode:
            raise RuntimeError(f"no backup was written to {file}: {complaint_of(done)}")


@contextmanager
def new_file(server: Server, file: Path) -> Iterator[int]:
    """The file gets its name when it is complete, checked and synced. Only its owner can read it."""
    descriptor, name = tempfile.mkstemp(dir=file.parent, prefix=f"{file.name}.", suffix=".partial")
    partial = Path(name)
    try:
        yield descriptor
        if fault := fault_of(server, partial):
            raise RuntimeError(f"no backup was written to {file}: {fault}")
        try:
            os.fsync(descriptor)
        except OSError as error:  # Some file systems report a full disk only now.
            raise RuntimeError(f"no backup was written to {file}: {error.strerror}") from None
        require_new(file)
        partial.rename(file)
    finally:
        os.close(descriptor)
        partial.unlink(missing_ok=True)
    folder = os.open(file.parent, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
