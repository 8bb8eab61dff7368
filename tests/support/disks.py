"""Accidents of the disks of a cluster's components."""

import contextlib
import errno
import os
import shutil
import subprocess

FILLER = "filler"
SIZE = "2g"  # PostgreSQL's log may grow to 1 GB


def lose(part):
    """Kills the component and leaves its directory as a new disk would be."""
    part.daemon.kill()
    for entry in part.home.iterdir():
        if entry.is_dir():
            shutil.rmtree(entry)
        elif not entry.is_socket():  # Those in NGINX's directory belong to the APIs.
            entry.unlink()


def mount(part):
    """Gives the component a disk of its own, before its first start. Needs root."""
    part.home.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SIZE},mode=700", "tmpfs", part.home], check=True, timeout=60)


def unmount(part):
    subprocess.run(["umount", "--lazy", part.home], check=False, timeout=60)


def resize(part, size):
    subprocess.run(["mount", "-o", f"remount,size={size}", part.home], check=True, timeout=60)


@contextlib.contextmanager
def full(part):
    """A disk in memory shrinks first, so that little is left to fill. Another one gives most of its room away."""
    filler = part.home / FILLER
    usage, is_in_memory = shutil.disk_usage(part.home), os.major(part.home.stat().st_dev) == 0
    if is_in_memory:
        resize(part, usage.used + (16 << 20))
    else:
        subprocess.run(["fallocate", "-l", str(usage.free - (64 << 20)), filler], check=True, timeout=60)
    try:
        with open(filler, "ab", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 20))
            except OSError as error:
                assert error.errno == errno.ENOSPC, error
        yield
    finally:
        filler.unlink(missing_ok=True)
        if is_in_memory:
            resize(part, SIZE)
