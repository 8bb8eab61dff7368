"""Real workers drain a full disk, and lose no job.

ARMAZEM_JOB_BYTES sets the size of a job (try 1000).
"""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from applications.killing import keep_redis_port
from applications.ledger import ALL_LIBRARIES, LIBRARIES, PLANS, SILENCE_SECONDS, Application, Numbers
from endpoint import Endpoint
from support.client import Client
from support.metrics import fetch_metrics
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, MiB, Start, is_error
from support.small_disk import small_disk
from support.wait import until

DISK_BYTES = 240 * MiB  # Of these, 128 MiB are the default reserve.
JOB_BYTES = int(os.environ.get("ARMAZEM_JOB_BYTES", "30000"))
JOBS = 150 * MiB // JOB_BYTES


def start_role(library: str, role: str, environment: dict[str, str], folder: Path, stack: contextlib.ExitStack) -> Path:
    """Returns its log. Its input has the numbers of all jobs and stays open, because a producer ends with it."""
    log = folder / f"{role}.log"
    with log.open("w") as out:
        command = [*LIBRARIES[library](), role]
        process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=out, stderr=out)
    for started in process, subprocess.Popen(["seq", str(JOBS)], stdout=process.stdin):
        stack.enter_context(started)
        stack.callback(started.kill)
    return log


@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize("library", LIBRARIES)
def test_workers_drain_a_full_disk(start_server: Start, tmp_path: Path, library: str) -> None:
    """Producers fill it and keep trying. Workers that start only then do every job, and the space returns."""
    added, done = Numbers(tmp_path / "added"), Numbers(tmp_path / "done")
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", DISK_BYTES // 1024) as disk, contextlib.ExitStack() as stack:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        client = stack.enter_context(contextlib.closing(Client(server.address)))
        files = {"ADDED_FILE": str(added.path), "DONE_FILE": str(done.path)}
        environment = {**Endpoint(*server.redis_address).environment, **files, "PADDING_BYTES": str(JOB_BYTES)}

        refusals = start_role(library, "produce", environment, tmp_path, stack)
        until(lambda: refusals.read_text().count("no room") >= 50, 600, "the producer is refused", every=0.2)
        # Now no compaction can end the shortage. Only the workers can.
        (disk.seen / "ballast").write_bytes(bytes(16 * MiB))
        assert JOBS // 5 < len(added) < JOBS
        assert client.put("more", b"x").status == 503

        log = start_role(library, "work", environment, tmp_path, stack)
        while (before := len(done)) < JOBS:
            until(
                lambda: len(done) > before, SILENCE_SECONDS, f"more than {before} jobs are done; see {log}", every=0.2
            )
        assert "no room" not in log.read_text()
        (disk.seen / "ballast").unlink()
        until(lambda: shutil.disk_usage(disk.seen).used < 48 * MiB, 120, "the space returns", every=0.2)
        assert fetch_metrics(server.address).value("armazem_store_write_failures_total") == 0


@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize(("library", "defaults"), [("sidekiq", ""), ("celery", ""), ("celery", "defaults")])
def test_jobs_move_although_others_have_used_up_their_parts(
    start_server: Start, tmp_path: Path, library: str, defaults: str
) -> None:
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", DISK_BYTES // 1024) as disk, contextlib.ExitStack() as stack:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        application = Application(library, Endpoint(*server.redis_address), tmp_path, stack, CELERY_DEFAULTS=defaults)
        application.worker.kill()
        for turn, plan in enumerate(PLANS):
            application.order(range(20 * turn, 20 * turn + 20), plan)
        until(lambda: len(application.added) == 100, SILENCE_SECONDS, "the jobs are added")
        (disk.seen / "ballast").write_bytes(bytes(DISK_BYTES - 120 * MiB))
        redis = stack.enter_context(RespConnection(server.redis_address))
        for size in 500_000, 5_000, 50:
            while not is_error(redis("HSET", os.urandom(8), "field", os.urandom(size)), "TRYAGAIN"):
                pass

        application.restart_worker()
        application.order(range(100, 1000))
        application.await_count(application.done, 25)
        application.restart_worker()
        until(lambda: application.done.counts().keys() >= set(range(100)), 2 * SILENCE_SECONDS, "all jobs", every=0.2)


@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize(
    ("free", "job_bytes"),
    [
        pytest.param(120 * MiB, 60_000, id="120 MiB"),
        pytest.param(36 * MiB, 60_000, id="36 MiB"),
        pytest.param(20 * MiB, 2_000, id="20 MiB"),
    ],
)
@pytest.mark.parametrize("library", ALL_LIBRARIES)
def test_workers_without_producers_finish_all_jobs_and_retries(start_server, tmp_path, library, free, job_bytes):
    jobs = 300
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", DISK_BYTES // 1024) as disk, contextlib.ExitStack() as stack:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        variables = {"CELERY_DEFAULTS": "1", "PADDING_BYTES": str(job_bytes)}
        application = Application(library, Endpoint(*server.redis_address), tmp_path, stack, **variables)
        application.worker.terminate()
        application.worker.wait(SILENCE_SECONDS)
        for number in range(jobs):
            application.order([number], "retry" if number % 15 == 0 else "plain")
        until(lambda: len(application.added) == jobs, SILENCE_SECONDS, "the jobs are added")
        server.stop()  # Now the data is in tables, and no pop is remembered.
        keep_redis_port(server)
        (disk.seen / "ballast").write_bytes(bytes(shutil.disk_usage(disk.seen).free - free))
        server.start()

        application.restart_worker()
        application.await_count(application.done, jobs)
        assert not application.missing()


@pytest.mark.usefixtures("owns_process")
def test_a_fan_out_of_celery_that_outgrows_the_reserve_pauses_and_loses_no_task(start_server, tmp_path):
    """Each of the first 100 tasks adds ten more, which wait behind the others."""
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", DISK_BYTES // 1024) as disk, contextlib.ExitStack() as stack:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        variables = {"CELERY_DEFAULTS": "1", "PADDING_BYTES": "60000"}
        application = Application("celery", Endpoint(*server.redis_address), tmp_path, stack, **variables)
        application.worker.terminate()
        application.worker.wait(SILENCE_SECONDS)
        application.order(range(0, 1000, 10), "fan-out")
        until(lambda: len(application.added) == 100, SILENCE_SECONDS, "the tasks are added")
        (disk.seen / "ballast").write_bytes(bytes(shutil.disk_usage(disk.seen).free - 120 * MiB))

        application.restart_worker()
        paused = "armazem_store_paused_pops_total"
        until(lambda: fetch_metrics(server.address).value(paused), 300, "pops pause", every=0.2)
        (disk.seen / "ballast").unlink()
        application.await_count(application.done, 1000)


@pytest.mark.usefixtures("owns_process")
def test_fifty_normal_stops_lose_no_task_of_celery(start_server, tmp_path):
    server = start_server(*REDIS_PORT)
    keep_redis_port(server)
    with contextlib.ExitStack() as stack:
        application = Application("celery", Endpoint(*server.redis_address), tmp_path, stack, CELERY_DEFAULTS="1")
        for stop in range(50):
            application.order(range(100 * stop, 100 * stop + 100))
            application.await_count(application.done, 100 * stop + 20)
            server.stop()
            server.start()
        application.await_count(application.done, 5000)
        assert not application.missing()
