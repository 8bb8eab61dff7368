"""The disk that all three brokers share becomes full while acknowledged writes wait in the queue.

No worker runs until the brokers are back, so a write arrives only if they have kept it.
"""

import contextlib
import os
import random
import subprocess
import types
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from cluster.component import base_environment
from cluster.rabbitmq import RabbitMQ, erlang_path, program_folders
from support import disks
from support.client import Client
from support.http_raw import Closed
from support.server import ROOT
from support.wait import until

# Together, they fill the write-ahead log of 4 MiB almost four times.
WRITES, VALUE_BYTES = 800, 20_000
LAST_WORDS = "RabbitMQ ends to keep its queues intact"
ASYNC, STRONG = {"Prefer": "respond-async"}, {"Cache-Control": "no-cache"}


def quiet(text: str) -> None:
    pass


@pytest.fixture
def disk(scratch: Path) -> Iterator[types.SimpleNamespace]:
    made = types.SimpleNamespace(home=scratch / "disk")
    try:
        disks.mount(made)
    except subprocess.CalledProcessError:
        pytest.skip("this user cannot mount a disk")
    yield made
    disks.unmount(made)


@pytest.fixture
def cluster(scratch: Path, disk: types.SimpleNamespace) -> Iterator[Cluster]:
    made = Cluster.make(scratch / "data", free_ports=True, apis=1, workers=1, sql="single")
    with contextlib.ExitStack() as cleanup:
        for node in made.tiers["rabbitmq"].nodes:
            for folder in disk.home / node.name, node.home:
                folder.mkdir(mode=0o700, parents=True)
            subprocess.run(["mount", "--bind", disk.home / node.name, node.home], check=True, timeout=60)
            cleanup.callback(disks.unmount, node)
        cleanup.callback(made.stop, say=quiet)
        made.start("rabbitmq", "sql", "haproxy", "api")
        yield made


def client_of(cluster: Cluster) -> contextlib.closing[Client]:
    return contextlib.closing(Client(("127.0.0.1", cluster.components["api-1"].port)))


def value_of(key: str) -> bytes:
    return random.Random(key).randbytes(VALUE_BYTES)


def write(cluster: Cluster, count: int) -> list[str]:
    """Returns the keys that got a 202."""
    keys = [uuid.uuid4().hex for _ in range(count)]
    with client_of(cluster) as client:
        return [key for key in keys if client.put(key, value_of(key), ASYNC).status == 202]


def missing(cluster: Cluster, keys: list[str]) -> list[str]:
    with client_of(cluster) as client:
        return [key for key in keys if client.get(key, STRONG, "?raw").body != value_of(key)]


def has_saved_the_queue(node: RabbitMQ) -> bool:
    """RabbitMQ 3.10 saves the name of a new queue a moment late, and forgets the queue if it is killed before that."""
    return any(b"store-events.0" in file.read_bytes() for file in node.database.glob("*/quorum/*/names.dets"))


def test_every_write_arrives(cluster: Cluster, disk: types.SimpleNamespace) -> None:
    nodes = cluster.tiers["rabbitmq"].nodes
    until(lambda: all(map(has_saved_the_queue, nodes)), 60, "the new queue to be on disk")
    until(lambda: missing(cluster, write(cluster, 1)), 60, "writes to be queued")
    queued = write(cluster, WRITES)
    assert len(missing(cluster, queued)) == WRITES

    def have_met_the_full_disk() -> bool:
        with contextlib.suppress(OSError, Closed):
            queued.extend(write(cluster, 1))
        # A node that has lost the two others pauses, and may write nothing more.
        return sum("enospc" in node.daemon.log.read_text() for node in nodes) >= 2

    for node in nodes:
        node.prepare()  # The peers have changed since the first start. Now a launch needs no room.
    with disks.full(disk):
        until(have_met_the_full_disk, 120, "the brokers to meet the full disk")
        ended = [node for node in nodes if LAST_WORDS in node.daemon.log.read_text()]
        until(lambda: not any(node.running() for node in ended), 10, "the brokers to end")
        for node in ended:
            node.launch()
        until(lambda: not any(node.running() for node in ended), 120, "the starts on the full disk to end")
    cluster.stop("rabbitmq", say=quiet)
    cluster.start("rabbitmq", "worker")
    until(lambda: not missing(cluster, queued), 90, "every write to arrive", every=1)
    assert len(ended) >= 2


def run_erlang(expression: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """With the libraries of RabbitMQ, after fail_stop.erl has been installed."""
    programs = program_folders()[0]
    install = '{ok, M, B} = compile:file(os:getenv("SOURCE"), [binary]), code:load_binary(M, "", B), M:install()'
    variables = {
        "PATH": erlang_path(programs),
        "HOME": str(folder),
        "ERL_LIBS": str((programs / "rabbitmq-server").resolve().parents[1] / "plugins"),
        "SOURCE": str(ROOT / "deploy/rabbitmq/fail_stop.erl"),
    }
    command = ["erl", "-noinput", "-eval", f"{install}, {expression}, halt(0)"]
    environment = base_environment() | variables
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.parametrize("call", ['ra_lib:write_file("full.tmp", <<"x">>)', 'rabbit_file:write_file("full", <<"x">>)'])
def test_a_failed_write_of_data_never_returns(call: str, tmp_path: Path) -> None:
    (tmp_path / "full.tmp").symlink_to("/dev/full")
    done = run_erlang(f'catch {call}, io:put_chars("returned")', tmp_path)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.startswith(f"{LAST_WORDS}: write failed with enospc.")
    assert os.listdir(tmp_path) == ["full.tmp"], "no crash dump"


def test_other_errors_and_other_files_do_not_end_it(tmp_path: Path) -> None:
    missing_folder = '{error, enoent} = ra_lib:write_file("missing/file", <<"x">>)'
    as_the_logger = '{ok, Log} = file:open("/dev/full", [write, raw]), {error, enospc} = file:write(Log, "x")'
    done = run_erlang(f"{missing_folder}, {as_the_logger}", tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
