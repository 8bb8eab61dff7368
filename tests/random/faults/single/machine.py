"""One server with default settings and a password, in a cgroup and on a small ext4 file system."""

import contextlib
import os
import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from applications.killing import kill_and_restart
from support.http_raw import RawConnection, request_bytes
from support.metrics import Metrics, parse
from support.resp import RespConnection
from support.server import Server
from support.small_memory import limited_memory, make_cgroup

MiB = 1 << 20
DISK_BYTES = 2048 * MiB
PASSWORD = "one-password-for-every-client"
AUTHORIZATION = {"Authorization": f"Bearer {PASSWORD}"}


@contextlib.contextmanager
def mounted_disk(folder: Path) -> Iterator[Path]:
    """A tmpfs would not do, because its files count as the server's memory."""
    image, disk = folder / "image", folder / "disk"
    disk.mkdir()
    try:
        subprocess.run(["mkfs.ext4", "-q", "-m0", image, f"{DISK_BYTES // MiB}M"], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop,noinit_itable", image, disk], check=True, capture_output=True)
    finally:
        image.unlink(missing_ok=True)
    try:
        yield disk
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def why_impossible(folder: Path) -> str | None:
    try:
        make_cgroup(256 * MiB).rmdir()
        with mounted_disk(folder):
            return None
    except (OSError, subprocess.CalledProcessError) as error:
        return f"it needs a memory cgroup and a loop device: {error}"


class Machine:
    def __init__(self, folder: Path, data: Path, memory: int, stack: contextlib.ExitStack) -> None:
        self.memory = memory
        self.disk = stack.enter_context(mounted_disk(folder))
        shutil.copytree(data, self.disk / "data")
        prefix = stack.enter_context(limited_memory(memory))
        variables = {"ARMAZEM_REDIS_PASSWORD": PASSWORD}
        self.server = Server("--redis-port", "0", data=self.disk / "data", env=variables, prefix=prefix)
        stack.callback(self._close, folder)
        self.redis_address = self.server.start().redis_address
        self.http_address = self.server.address
        self.alive = threading.Lock()  # Nobody else kills the server while one holds it.
        self.epoch = 0  # It is counted up before a kill and after the restart.
        self.is_full = False

    def _close(self, folder: Path) -> None:
        self.kill()
        (folder / "server.log").write_text(self.server.log())
        self.server.close()

    def kill(self) -> None:
        with self.alive:
            self.epoch |= 1
            if self.server.running():
                self.server.kill()

    def kill_and_restart(self) -> None:
        with self.alive:
            self.assert_runs()
            self.epoch += 1
            kill_and_restart(self.server)
            self.http_address = self.server.address
            self.epoch += 1

    def was_killed_since(self, epoch: int) -> bool:
        return epoch % 2 == 1 or epoch != self.epoch

    def assert_runs(self) -> None:
        epoch, process = self.epoch, self.server.process
        assert process is not None
        assert process.poll() is None or self.was_killed_since(epoch), f"the server has ended with {process.poll()}"

    def leave_free(self, size: int) -> None:
        """Another program takes the rest of the disk."""
        self.is_full = True
        surplus = shutil.disk_usage(self.disk).free - size
        # The server may have taken some of it meanwhile.
        with contextlib.suppress(OSError), (self.disk / "ballast").open("ab") as ballast:
            if surplus > 0:
                os.posix_fallocate(ballast.fileno(), ballast.tell(), surplus)

    def make_room(self) -> None:
        (self.disk / "ballast").unlink(missing_ok=True)
        self.is_full = False

    def redis(self, database: int = 0) -> RespConnection:
        redis = RespConnection(self.redis_address)
        answers = redis.pipeline([("AUTH", PASSWORD), ("SELECT", database)])
        assert answers == ["OK", "OK"], answers
        return redis

    def gauges(self, *names: str) -> dict[str, float]:
        with RawConnection(self.http_address) as connection:
            response = connection.exchange(request_bytes("GET", "/metrics", AUTHORIZATION))
        assert response.status == 200, f"/metrics answers {response!r}"
        lines = response.body.decode().splitlines(keepends=True)
        metrics: Metrics = parse("".join(line for line in lines if any(name in line for name in names)))
        return {name: metrics.samples[name, ()] for name in names}
