"""Checks an archive and dumps its past states, through guard/archive/__main__.py. It never writes to the archive."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import pwd
import shutil
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any

from cluster.component import base_environment, program
from cluster.guard.archive.records import GUIDE, utc
from cluster.guard.archive.repository import Place
from cluster.patroni import PYTHON
from cluster.postgres import server_program

DUMP = "archive.dump"


@dataclass(frozen=True)
class PastState:
    file: Path
    time: float  # The replay has reached this time.
    named: float  # This time can be given to --at.
    is_newest: bool
    run: str  # The guard of the archive's cluster had made this round.
    round: int
    predecessors: dict[str, float]  # It is empty unless the archive is that of another cluster.

    def __str__(self) -> str:
        return f"the state of {utc(self.time)} (age {timedelta(seconds=max(0, round(time.time() - self.time)))})"


def system_of(data: Path) -> str:
    """Returns PostgreSQL's identifier of the cluster in this folder, or nothing before its first start."""
    for control in sorted(data.glob("postgres-?/data/global/pg_control")):
        with contextlib.suppress(OSError, struct.error):
            return str(struct.unpack_from("=Q", control.read_bytes())[0])
    return ""


class Tool:
    """It runs on this machine. containers/archive.py overrides `owner` and `command`."""

    def __init__(self, data: Path, place: Place) -> None:
        if not place.is_set:
            raise ValueError(f"--at needs an archive, and this cluster has none; see {GUIDE}.")
        self.data, self.place, self.scratch = data, place, data / "archive-reading"

    def owner(self) -> tuple[int, int]:
        """Returns the user and the group that PostgreSQL has if root starts it."""
        account = pwd.getpwnam("postgres")
        return account.pw_uid, account.pw_gid

    def command(self) -> tuple[list[str], dict[str, str], dict[str, Any]]:
        """Returns the command, its environment, and the part of the request that depends on where it runs."""
        for name in "pgbackrest", *["curl"] * bool(self.place.bucket):
            program(name, package=name)
        request = {
            "place": asdict(self.place),
            "scratch": str(self.scratch),
            "programs": str(Path(server_program("postgres")).parent),
            "user": "postgres" if os.geteuid() == 0 else "",
        }
        environment = {**base_environment(), "PYTHONPATH": str(Path(__file__).parents[2])}
        return [PYTHON, "-B", "-m", "cluster.guard.archive"], environment, request

    def refusal(self, reason: str) -> RuntimeError:
        return RuntimeError(f"the archive {self.place.url}: {reason}.\nNo data was changed.")

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        is_new = not self.data.exists()
        self.data.mkdir(mode=0o711, parents=True, exist_ok=True)
        with contextlib.ExitStack() as cleanup:
            lock = os.open(self.data, os.O_RDONLY)
            cleanup.callback(os.close, lock)
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise self.refusal("another command is reading it; wait for its end") from None
            cleanup.callback(self.clear, is_new)
            self.clear(False)
            self.scratch.mkdir(mode=0o700)
            if os.geteuid() == 0:
                self.data.chmod(self.data.stat().st_mode | 0o011)
                os.chown(self.scratch, *self.owner())
            yield

    def clear(self, also_empty_data: bool) -> None:
        shutil.rmtree(self.scratch, ignore_errors=True)
        if also_empty_data and not any(self.data.iterdir()):
            self.data.rmdir()

    def ask(self, on_damage: Callable[[str], None] = print, **question: Any) -> dict[str, Any]:
        """Each step of the process has its own deadline."""
        command, environment, request = self.command()
        pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, env=environment, cwd="/", start_new_session=True, **pipes) as process:
            assert process.stdin and process.stdout
            print(json.dumps({**request, **question, "system": system_of(self.data)}), file=process.stdin, flush=True)
            answer = json.loads(process.stdout.readline() or '{"error": "its reader has ended without an answer"}')
        for label in answer.pop("damaged", []):
            on_damage(label)
        if "error" in answer:
            raise self.refusal(answer["error"])
        return dict(answer)

    def require_own_or_empty(self, advice: str) -> None:
        """`advice` says how a new cluster continues from the archive of another one."""
        if not self.place.bucket:
            folder = Path(self.place.path).resolve()
            if folder.is_relative_to(self.data.resolve()):
                raise self.refusal(f"it would be lost together with {self.data}; choose another disk")
            with contextlib.suppress(OSError):  # The reader reports a directory that it cannot use.
                if os.geteuid() == 0 and not any(folder.iterdir()):
                    os.chown(folder, *self.owner())
        with self.working():
            if owners := self.ask(will_write=True)["owners"]:
                raise self.refusal(f"it belongs to another cluster, {owners}. Choose an empty one. {advice}")

    @contextlib.contextmanager
    def past_state(
        self, at: float | None, will_write: bool, on_damage: Callable[[str], None] = print
    ) -> Iterator[PastState]:
        """With `will_write`, this cluster is going to continue the archive, so no other one may be using it."""
        with self.working():
            answer = self.ask(on_damage, dump=DUMP, at=at, will_write=will_write)
            yield PastState(self.scratch / DUMP, is_newest=at is None, **answer)
