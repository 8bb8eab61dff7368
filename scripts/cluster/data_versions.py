"""Chooses the programs that can open existing data. If none is installed, the error has the steps."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

from cluster.broker_disks import Disk, move_away

Series = tuple[int, int]
GUIDE = "docs/cluster/cluster-operations.md#newer-servers"
# RabbitMQ stores no version, but the feature flags that were enabled. From 4.0 on, a flag has the name of its series.
FLAGS_OF_RABBITMQ_3 = {"message_containers": (3, 13), "restart_streams": (3, 12), "feature_flags_v2": (3, 11)}
OLDEST_RABBITMQ = (3, 10)
# RabbitMQ 4 converts data from this series on. Older series open only in the next one, after manual steps.
OLDEST_CONVERTED = (3, 13)


class WrongVersion(RuntimeError):
    """No installed program can open the data. Nothing was started or changed."""


def postgres_major(program: str) -> str | None:
    said = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60, check=False).stdout
    found = re.search(r"\(PostgreSQL\) (\d+)", said)
    return found[1] if found else None


def postgres_folder(programs: list[str], major: str, data: Path) -> Path:
    """The folder of the first `postgres` with this major version. No other one opens the data."""
    others = []
    for program in programs:
        found = postgres_major(program)
        if found == major:
            return Path(program).resolve().parent
        others.append(found or "unknown")
    raise WrongVersion(
        f"{data} has data of PostgreSQL {major}, which is not installed (found: {', '.join(others) or 'none'}).\n"
        f"Install postgresql-{major}, or name its folder in CLUSTER_SERVER_PATH, and start again.\n"
        f"Then a backup and a restore can move the data to a newer version: {GUIDE}"
    )


def series_of_programs(folder: Path) -> Series | None:
    plugins = (folder / "rabbitmq-server").resolve().parents[1] / "plugins"
    for plugin in plugins.glob("rabbit-[0-9]*"):
        if found := re.match(r"rabbit-(\d+)\.(\d+)", plugin.name):
            return int(found[1]), int(found[2])
    return None


def series_of_data(disk: Disk) -> Series | None:
    try:
        text = (disk.base / f"{disk.node}-feature_flags").read_text(errors="replace")
    except FileNotFoundError:
        return None
    flags = set(re.findall(r"[\w.]+", text))
    if not flags or not disk.has_data():
        return None
    named = [(int(major), int(minor)) for major, minor in re.findall(r"rabbitmq_(\d+)\.(\d+)\.0", text)]
    return max([OLDEST_RABBITMQ, *named, *(series for flag, series in FLAGS_OF_RABBITMQ_3.items() if flag in flags)])


def opens(programs: Series, data: Series) -> bool:
    return programs == data or OLDEST_CONVERTED <= data < programs


def rabbitmq_folder(folders: list[Path], disks: list[Disk], stop_command: str) -> Path:
    """The first folder whose RabbitMQ can open the data. One of an unknown version gets its chance."""
    data = max(filter(None, map(series_of_data, disks)), default=None)
    others = {}
    for folder in folders:
        series = series_of_programs(folder)
        if data is None or series is None or opens(series, data):
            return folder
        others["{}.{}".format(*series)] = folder
    assert data is not None, "the caller has found at least one folder"
    wanted = "{}.{}".format(*data)
    raise WrongVersion(
        f"the broker has data of RabbitMQ {wanted}, which RabbitMQ {' or '.join(others)} cannot open.\n"
        f"If writes may still be in the queue, install RabbitMQ {wanted} again, or name its folder in "
        f"CLUSTER_SERVER_PATH, and empty the queue: {GUIDE}\n"
        "If the queue was empty, start a new broker. The stored values stay:\n"
        f"  {stop_command}\n  {move_away([disk for disk in disks if disk.base.exists()])}\nThen start again."
    )
