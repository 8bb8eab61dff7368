"""Disks that can hang. Each is a file system of the test's own, in a file. They need root."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

SIZE_BYTES = 3 << 30
FROZEN_SECONDS_MAX = 600
# It thaws when its input ends, so also if the test is killed.
FREEZE = f'fsfreeze -f "$0" && echo frozen && {{ read -t {FROZEN_SECONDS_MAX}; fsfreeze -u "$0"; }}'


def why_not_here() -> str | None:
    has_tools = os.geteuid() == 0 and all(map(shutil.which, ("losetup", "mkfs.ext4", "fsfreeze")))
    probe = ["unshare", "--mount", "losetup", "--find"]
    if has_tools and subprocess.run(probe, capture_output=True, timeout=60, check=False).returncode == 0:
        return None
    return "a disk that hangs needs root, loop devices and mkfs.ext4"


def mount(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    image = folder.with_name(f"{folder.name}.disk")
    with image.open("wb") as file:
        file.truncate(SIZE_BYTES)
    subprocess.run(["mkfs.ext4", "-q", "-m0", "-E", "lazy_journal_init=1", image], check=True, timeout=120)
    subprocess.run(["mount", "-o", "loop,noinit_itable", image, folder], check=True, timeout=60)
    image.unlink()
    (folder / "lost+found").rmdir()
    folder.chmod(0o700)


@contextlib.contextmanager
def frozen(folder: Path) -> Iterator[None]:
    assert folder.is_mount(), f"{folder} is no disk of its own"
    pipe = subprocess.PIPE
    with subprocess.Popen(["bash", "-c", FREEZE, folder], stdin=pipe, stdout=pipe, start_new_session=True) as holder:
        assert holder.stdout and holder.stdout.readline() == b"frozen\n"
        yield
