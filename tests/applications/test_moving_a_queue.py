"""A BullMQ queue is imported in the middle of its work, and its workers finish every job on Armazém.

The old server is redis-server, or the program that ARMAZEM_REDIS_PEER names, such as Valkey's.
"""

import json
import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

import toolchains
from endpoint import Endpoint
from support.commands import finish, start, url_of
from support.real_redis import real_redis
from support.server import Server
from support.wait import take

JOBS = 1000
IN_MID_WORK = {
    "completed": 195,
    "failed": 5,
    "active": 10,
    "waiting": 599,
    "prioritized": 100,
    "delayed": 90,
    "waiting-children": 1,
}


def states(printed: str) -> dict[str, int]:
    return {state: count for state, count in json.loads(printed).items() if count > 0}


def leave_in_mid_work(endpoint: Endpoint, program: list[str | Path]) -> None:
    with subprocess.Popen([*program, "begin"], env=endpoint.environment, stdout=subprocess.PIPE, text=True) as worker:
        try:
            assert take(worker.stdout, 1) == ["begun\n"]
        finally:
            worker.kill()


def test_workers_finish_every_job(
    start_server: Callable[..., Server], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program, done_file = toolchains.node_jobs("moving.mjs"), tmp_path / "done"
    monkeypatch.setenv("DONE_FILE", str(done_file))
    server = start_server("--redis-port", "0")
    with real_redis(tmp_path) as peer:
        old = Endpoint(*peer.redis_address)
        leave_in_mid_work(old, program)
        assert states(old.run(*program, "count")) == IN_MID_WORK
        imported = finish(start("import", "--url", url_of(server), "--from", old.url))
        assert imported.code == 0, imported

    new = replace(old, port=server.redis_address[1])
    assert states(new.run(*program, "count")) == IN_MID_WORK
    assert states(new.run(*program, "finish")) == {"completed": JOBS}
    done = [int(number) for number in done_file.read_text().split()]
    assert sorted(done) == list(range(JOBS))
    assert done.index(JOBS - 1) > max(done.index(child) for child in range(990, 999))
