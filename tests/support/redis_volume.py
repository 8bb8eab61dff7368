"""A folder that real servers and `armazem redis-server` use in turns, as they would a volume."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from support import conda_forge
from support.cache import CACHE
from support.held_port import held_port
from support.resp import Error, RespConnection
from support.server import STOP_SECONDS, assert_no_sanitizer_report, binary, child_environment
from support.wait import until


def real_server(name: str = "debian") -> str:
    """Any other name is one of conda-forge, such as redis-7.2 or valkey-9.1."""
    if name == "debian":
        return shutil.which("redis-server") or pytest.skip("redis-server is not installed")
    if not shutil.which("micromamba"):
        pytest.skip(f"micromamba is not installed; it gets {name} from conda-forge")
    family, version = name.split("-")
    conda_forge.install(CACHE / name, f"{family}-server={version}")
    return str(CACHE / name / f"bin/{family}-server")


def send(redis: RespConnection, commands: str) -> None:
    """Semicolons separate the commands, and none may fail."""
    answers = redis.pipeline([command.split() for command in commands.split(";")])
    assert not any(isinstance(answer, Error) for answer in answers), answers


class Volume:
    """The keyword arguments of its methods are variables for the server."""

    def __init__(self, scratch: Path) -> None:
        self.path = scratch / "volume"
        self.path.mkdir()
        self.dump = self.path / "dump.rdb"
        self.prefix: Sequence[str] = ()
        self.may_lack_room = False  # A stop then fails if it cannot save Redis's files.
        self.address = ("127.0.0.1", 0)
        self._log = scratch / "server.log"

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def files_of_redis(self) -> dict[Path, bytes]:
        found = [*self.path.glob("*.rdb"), *self.path.glob("*.aof"), *self.path.glob("appendonlydir/*")]
        return {path: path.read_bytes() for path in found}

    @contextlib.contextmanager
    def _started(self, command: Sequence[str], variables: dict[str, str]) -> Iterator["subprocess.Popen[bytes]"]:
        self.address = ("127.0.0.1", held_port())
        port = [] if "--port" in command else ["--port", str(self.address[1])]
        with self._log.open("w") as log:
            self.process = subprocess.Popen(
                [*command, *port], cwd=self.path, env=child_environment(variables), stdout=log, stderr=log
            )
        try:
            yield self.process
        finally:
            self.process.kill()
            self.process.wait()
        assert_no_sanitizer_report(self.log())

    def wait_until_ready(self) -> None:
        until(lambda: "Ready to accept" in self.log() or self.process.poll() is not None, 300, "the start", 0.005)
        assert self.process.poll() is None, self.log()

    @contextlib.contextmanager
    def _connected(self) -> Iterator[RespConnection]:
        self.wait_until_ready()
        with RespConnection(self.address) as redis:
            yield redis
        self.process.terminate()
        code = self.process.wait(STOP_SECONDS)
        assert code == 0 or (self.may_lack_room and "the store has all writes" in self.log()), self.log()

    def starting(
        self, *arguments: str, **variables: str
    ) -> contextlib.AbstractContextManager["subprocess.Popen[bytes]"]:
        """Our server is killed at the end of the block."""
        bind = [] if "--bind" in arguments else ["--bind", "127.0.0.1"]
        return self._started([*self.prefix, binary(), "redis-server", *arguments, *bind], variables)

    @contextlib.contextmanager
    def ours(self, *arguments: str, **variables: str) -> Iterator[RespConnection]:
        with self.starting(*arguments, **variables), self._connected() as redis:
            yield redis

    def snapshot(self, target: Path) -> Path:
        """Copies the volume of our running server. That is frozen meanwhile, because a compaction removes files."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            return Path(shutil.copytree(self.path, target))
        finally:
            self.process.send_signal(signal.SIGCONT)

    def _traced_saver(self, fault: str, *options: str) -> "subprocess.Popen[bytes]":
        if not shutil.which("strace"):
            pytest.skip("strace is not installed")
        threads = Path(f"/proc/{self.process.pid}/task").glob("*/comm")
        [saver] = [name.parent.name for name in threads if name.read_text().startswith("save")]
        command = ["strace", "-o", "/dev/null", "-e", f"inject={fault}", *options, "-p", saver]
        return subprocess.Popen(command, stderr=subprocess.PIPE)

    @contextlib.contextmanager
    def without_leases(self) -> Iterator[None]:
        """The saves of our running server meet the error of a file system that has none."""
        logs = [self.path / "appendonly.aof", *self.path.glob("appendonlydir/*")]
        with self._traced_saver("fcntl:error=EINVAL", *(f"--trace-path={log}" for log in logs)) as tracer:
            try:
                if not tracer.stderr or b"attached" not in tracer.stderr.readline():
                    pytest.skip("strace may not attach here")
                yield
            finally:
                tracer.terminate()

    def save_until_sync(self, number: int) -> bool:
        """Sends SAVE to our server, and kills that at this sync. Returns whether the SAVE ended before."""
        with self._traced_saver(f"fsync:signal=KILL:when={number}") as tracer, RespConnection(self.address) as redis:
            try:
                assert tracer.stderr
                if not (said := tracer.stderr.readline()).endswith(b"attached\n"):
                    pytest.skip(f"strace may not attach here: {said!r}")
                assert redis("SAVE") == "OK"
                return True
            except ConnectionError:
                self.process.wait(STOP_SECONDS)
                return False
            finally:
                tracer.terminate()

    def their_start(
        self, *arguments: str, server: str = "debian"
    ) -> contextlib.AbstractContextManager["subprocess.Popen[bytes]"]:
        """The real server is killed at the end of the block."""
        options = ["--bind", "127.0.0.1", "--maxmemory", "512mb", "--save", "3600 1", "--sanitize-dump-payload", "yes"]
        return self._started([real_server(server), *options, *arguments], {"LC_ALL": "C"})

    @contextlib.contextmanager
    def theirs(self, *arguments: str, server: str = "debian") -> Iterator[RespConnection]:
        """It writes a dump when it stops."""
        with self.their_start(*arguments, server=server), self._connected() as redis:
            yield redis

    def fill(self, commands: str, *arguments: str, server: str = "debian") -> None:
        with self.theirs(*arguments, server=server) as redis:
            send(redis, commands)

    def refusal(self, *arguments: str, **variables: str) -> str:
        """Returns the log of a start that must stop, and leave the files of Redis as they are."""
        before = self.files_of_redis()
        with self.starting(*arguments, **variables) as process:
            until(lambda: "Ready to accept" in self.log() or process.poll() is not None, 120, "the refusal", 0.005)
            assert process.poll() in (1, 2), self.log()
        assert self.files_of_redis() == before and not (self.path / "armazem.loading").exists()
        return self.log()

    def choice(self, side: str, *arguments: str, **variables: str) -> str:
        """Returns the value of ARMAZEM_KEEP that the refused start offers for this side."""
        offered = re.search(rf"ARMAZEM_KEEP=({side}-\d+)", self.refusal(*arguments, **variables))
        assert offered, self.log()
        return offered[1]
