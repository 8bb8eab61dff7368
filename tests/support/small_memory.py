"""Gives a server less memory than the machine has."""

import contextlib
import uuid
from collections.abc import Iterator
from pathlib import Path


def make_cgroup(size: int) -> Path:
    """The group is a child of this process's own, so that the limits of that one still hold."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in own:
        parent, limit, swap = f"/sys/fs/cgroup/memory{own['memory']}", "memory.limit_in_bytes", "memory.swappiness"
    else:
        parent, limit, swap = f"/sys/fs/cgroup{own.get('', '')}", "memory.max", "memory.swap.max"
    if not Path(parent, limit).exists():
        raise FileNotFoundError(f"{parent} has no {limit}")
    group = Path(parent, f"armazem-test-{uuid.uuid4().hex}")
    group.mkdir()
    try:
        (group / limit).write_text(str(size))
        (group / swap).write_text("0")
    except OSError:
        group.rmdir()
        raise
    return group


@contextlib.contextmanager
def limited_memory(size: int) -> Iterator[list[str]]:
    """Yields a `prefix` for `Server`, which must end within the block. Without a cgroup, it sets RLIMIT_DATA."""
    with contextlib.ExitStack() as stack:
        try:
            group = make_cgroup(size)
        except OSError as reason:
            print(f"RLIMIT_DATA limits the memory, because no cgroup can be made: {reason}")
            prefix = ["prlimit", f"--data={size}"]
        else:
            print("A cgroup limits the memory.")
            stack.callback(group.rmdir)
            prefix = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', str(group)]
        yield prefix
