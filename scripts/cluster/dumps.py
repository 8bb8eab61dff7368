"""Dump files of PostgreSQL: writing one, and checking one without a database."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from pathlib import Path

from cluster.component import base_environment
from cluster.ports import LOOPBACK
from cluster.postgres import DATABASE, Postgres

DUMP_SECONDS_MAX = 24 * 3600
# Every schema has these. The server knows the rest of its own.
TABLES = ("armazem_meta", "armazem_records")


class BadDump(RuntimeError):
    """The file cannot be restored. The cluster's data has not been touched."""

    def __init__(self, file: Path, reason: str) -> None:
        super().__init__(f"{file} cannot be restored: {reason}\nNo data was changed. Use another backup.")


def run(server: Postgres, program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """As the owner of the database, so that a dump can do no more than Armazém itself."""
    login = {"PGHOST": LOOPBACK, "PGPORT": str(server.port), "PGUSER": "armazem", "PGCONNECT_TIMEOUT": "10"}
    if any(argument.startswith("--dbname=") for argument in arguments):
        login["PGPASSWORD"] = server.settings.secret("postgres-armazem")
    try:
        return subprocess.run(
            [server.program(program), *arguments],
            env={**base_environment(), **login},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=DUMP_SECONDS_MAX,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{program} did not end within {DUMP_SECONDS_MAX // 3600} hours") from None


def complaint_of(done: subprocess.CompletedProcess[str]) -> str:
    """Only the first line: the next ones may quote a stored value."""
    return done.stderr.strip().partition("\n")[0] or f"{Path(done.args[0]).name} ended with code {done.returncode}"


def fault_of(server: Postgres, file: Path) -> str | None:
    """Reads the whole file. The rows are compressed, and so have checksums."""
    if not file.is_file():
        return "it is not a file" if file.exists() else "it does not exist"
    listed = run(server, "pg_restore", "--list", str(file))
    if listed.returncode:
        return complaint_of(listed)
    defined = set(re.findall(r"^\d+; \d+ \d+ TABLE (?!DATA )\S+ (\S+)", listed.stdout, re.MULTILINE))
    filled = set(re.findall(r"^\d+; \d+ \d+ TABLE DATA \S+ (\S+)", listed.stdout, re.MULTILINE))
    if missing := [table for table in TABLES if table not in defined]:
        return f"it does not define the table {missing[0]}, so it is no whole dump of Armazém"
    if empty := sorted(defined - filled):
        return f"it was made without the rows of {empty[0]}"
    read = run(server, "pg_restore", f"--file={os.devnull}", str(file))
    return complaint_of(read) if read.returncode else None


def check(server: Postgres, file: Path) -> None:
    if fault := fault_of(server, file):
        raise BadDump(file, fault)


def require_new(file: Path) -> None:
    if os.path.lexists(file):
        raise FileExistsError(f"{file} exists, and a backup never replaces a file; choose another name.")
    if not file.parent.is_dir():
        raise FileNotFoundError(f"the folder {file.parent} does not exist; create it, or choose another one.")


def write(server: Postgres, file: Path) -> None:
    """The file gets its name when it is complete, checked and synced. Only its owner can read it."""
    descriptor, name = tempfile.mkstemp(dir=file.parent, prefix=f"{file.name}.", suffix=".partial")
    partial = Path(name)
    try:
        done = run(server, "pg_dump", "--format=custom", f"--file={partial}", f"--dbname={DATABASE}")
        if fault := complaint_of(done) if done.returncode else fault_of(server, partial):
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
