"""A running owner always wins, and a server that has stopped hands over all its writes."""

import contextlib
import os
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.archives import Archive, ask, logged, metric, until_archived
from support.server import Server, run_to_exit
from support.wait import until

ROUNDS = int(os.environ.get("ARMAZEM_ARCHIVE_ROUNDS", "2"))


@contextlib.contextmanager
def writing(server: Server) -> Iterator[None]:
    done = threading.Event()

    def write() -> None:
        while not done.wait(0.05):
            ask(server, "INCR", "count")

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()


def production_of(archive: Archive) -> Server:
    server: Server = archive.serve("--restore-if-empty")
    ask(server, "SET", "key", "production")
    until_archived(server)
    return server


@pytest.mark.parametrize("load", ["quiet", pytest.param("busy", marks=pytest.mark.slow)])
def test_drills_never_stop_production(archive: Archive, load: str) -> None:
    production = production_of(archive)

    def drill(_: int) -> None:
        data = archive.new_path()
        assert "another server still writes" in archive.refusal(data, "--restore-if-empty", code=2)
        assert [path.name for path in data.iterdir()] == ["REFUSED"]

    with writing(production) if load == "busy" else contextlib.nullcontext(), ThreadPoolExecutor(10) as pool:
        list(pool.map(drill, range(ROUNDS)))
    logged(production, "another server has asked")
    ask(production, "SET", "later", "write")
    archive.assert_equals(production)


@pytest.mark.slow
def test_a_refused_drill_stays_refused_until_it_is_confirmed(directory: Archive) -> None:
    production, data = production_of(directory), directory.new_path()
    directory.refusal(data, "--restore-if-empty", code=2)
    production.stop()
    before = directory.names()
    [command] = re.findall(r"run: (rm '.*?')", directory.refusal(data, "--restore-if-empty", code=2))
    assert directory.names() == before
    subprocess.run(["sh", "-ec", command], check=True)
    assert ask(directory.serve("--restore-if-empty", data=data), "GET", "key") == b"production"


@pytest.mark.slow
@pytest.mark.parametrize("then", ["it is confirmed", "it gets its own archive"])
def test_a_refused_copy_stays_refused_when_production_crashes(directory: Archive, then: str) -> None:
    production = production_of(directory)

    def refused_copy() -> Path | None:
        """An idle owner adds an object each minute, which would leave the copy behind anyway."""
        before, copy = directory.names(), production.snapshot(directory.new_path())
        said = directory.refusal(copy, code=2)
        return copy if "another server still writes" in said and directory.names() == before else None

    copy = until(refused_copy, 120, "a copy that is refused")
    production.kill()
    before = directory.names()
    [command] = re.findall(r"run: (rm '.*?')", directory.refusal(copy, code=2))
    assert directory.names() == before
    if then == "it is confirmed":
        subprocess.run(["sh", "-ec", command], check=True)
        directory.assert_equals(directory.serve(data=copy))
    else:
        (own := directory.new_path()).mkdir()
        staging = directory.start_server("--redis-port", 0, "--archive", own, data=copy)
        until_archived(staging)
        staging.stop()
        assert ask(staging.restart(), "GET", "key") == b"production"
        directory.assert_equals(production.restart())


def test_rolling_deployments_end_with_one_server_that_has_all(archive: Archive) -> None:
    old = production_of(archive)
    for count in range(1, ROUNDS + 1):
        with ThreadPoolExecutor() as pool:
            starting = pool.submit(archive.serve, "--restore-if-empty")
            if count % 2 == 1:  # Otherwise the stop meets the restore.
                until(lambda o=old: archive.start_server.servers[-1] is not o, 60, "the start")
                logged(archive.start_server.servers[-1], "restoring")
            assert ask(old, "INCR", "count") == count
            old.close()
            old = starting.result()
    assert int(ask(old, "GET", "count")) == ROUNDS
    archive.assert_equals(old)


def test_a_snapshot_of_a_running_server_steps_back(archive: Archive) -> None:
    production = production_of(archive)
    snapshot = production.snapshot(archive.new_path())
    assert "another server" in archive.refusal(snapshot, "--archive-keep", "1s", code=2)
    assert archive.names()[0] == "00000000/0001"
    archive.assert_equals(production)


@pytest.mark.parametrize("ending", ["stop", pytest.param("kill", marks=pytest.mark.slow)])
def test_a_moved_data_directory_continues(directory: Archive, ending: str) -> None:
    old = production_of(directory)
    getattr(old, ending)()
    moved = directory.serve(data=shutil.copytree(old.data, directory.new_path()))
    ask(moved, "SET", "key", "moved")
    directory.assert_equals(moved)
    assert "has a gap" not in moved.log() and "another server" in directory.refusal(old.data, code=2)


def test_staging_cannot_write_into_the_history_of_production(archive: Archive) -> None:
    production = production_of(archive)
    production.stop()
    (own := archive.new_path()).mkdir()
    copy = shutil.copytree(production.data, archive.new_path())
    staging = archive.start_server("--redis-port", 0, "--archive", own, "--archive-every", "20ms", data=copy)
    for _ in range(10):
        ask(staging, "SET", "key", "staging")
        until_archived(staging)
    staging.stop()
    before = archive.names()
    in_doubt = archive.serve(data=copy)
    logged(in_doubt, "has used another one since")
    in_doubt.kill()
    assert archive.names() == before
    production.restart()
    (copy / "outbox/CONTINUE").touch()
    assert "another server still writes" in archive.refusal(copy, code=2)
    archive.assert_equals(production)


def test_a_mistyped_archive_can_be_corrected(directory: Archive) -> None:
    production = production_of(directory)
    production.stop()
    for data in production.data, (new_disk := directory.new_path()):
        (typo := directory.new_path()).mkdir()
        directory.start_server("--archive", typo, "--restore-if-empty", data=data).stop()
    assert "move the data directory away and start with --restore-if-empty" in directory.refusal(new_disk, code=2)
    directory.assert_equals(production.restart())


def test_a_moved_directory_returns_from_another_archive_as_the_error_says(directory: Archive) -> None:
    (production := production_of(directory)).stop()
    moved = shutil.copytree(production.data, directory.new_path())
    (typo := directory.new_path()).mkdir()
    directory.start_server("--archive", typo, data=moved).stop()
    before = directory.names()
    ask(in_doubt := directory.serve(data=moved), "SET", "written", "in doubt")
    logged(in_doubt, "create the empty file outbox/CONTINUE")
    lag = metric(in_doubt, "lag_seconds")
    until(lambda: metric(in_doubt, "lag_seconds") > lag + 1, 60, "the lag, which raises the alert")
    in_doubt.kill()
    assert directory.names() == before
    (confirmation := moved / "outbox/CONTINUE").touch()
    ask(server := directory.serve(data=moved), "SET", "key", "moved")
    directory.assert_equals(server)
    assert not confirmation.exists()


@pytest.mark.slow
def test_a_successor_ends_a_server_that_is_in_doubt(directory: Archive) -> None:
    (production := production_of(directory)).stop()
    moved = shutil.copytree(production.data, directory.new_path())
    (typo := directory.new_path()).mkdir()
    directory.start_server("--archive", typo, data=moved).stop()
    logged(in_doubt := directory.serve(data=moved), "create the empty file outbox/CONTINUE")
    successor = directory.serve("--restore-if-empty", "--archive-every", "20ms")
    for _ in range(20):
        ask(successor, "SET", "key", "successor")
        until_archived(successor)
    assert in_doubt.process.wait(60) == 2


def test_the_url_of_another_store_leaves_no_mark(directory: Archive) -> None:
    (production := production_of(directory)).stop()
    (other := directory.new_path()).mkdir()
    directory.start_server("--archive", other).stop()
    assert run_to_exit("serve", "--port", 0, "--data", production.data, "--archive", other)[0] == 2
    Path(directory.url).rename(directory.new_path())
    assert ask(production.restart(), "GET", "key") == b"production"


@pytest.mark.slow
def test_the_disk_of_another_store_is_mounted_late(directory: Archive) -> None:
    (production := production_of(directory)).stop()
    (other := directory.new_path()).mkdir()
    directory.start_server("--archive", other).stop()
    Path(directory.url).rename(directory.new_path())
    production.restart()
    other.rename(directory.url)
    lag = metric(production, "lag_seconds")
    until(lambda: metric(production, "lag_seconds") > lag + 4, 60, "the checks, which come each second")
    assert ask(production, "GET", "key") == b"production"


@pytest.mark.parametrize("damage", [': > "$0"', 'rm "$0"; ln -s "$0" "$0"'], ids=["cut", "unreadable"])
def test_a_damaged_outbox_stops_only_the_archive(directory: Archive, damage: str) -> None:
    (production := production_of(directory)).stop()
    subprocess.run(["sh", "-ec", damage, max(production.data.glob("outbox/*/*"))], check=True)
    before = directory.names()
    logged(production.restart(), "new writes have no second copy")
    assert ask(production, "GET", "key") == b"production"
    until(lambda: metric(production, "lag_seconds") > 1, 60, "the lag, which raises the alert")
    assert directory.names() == before


@pytest.mark.slow
def test_an_outbox_of_two_times_is_not_sent(directory: Archive) -> None:
    (production := production_of(directory)).stop()
    away = Path(directory.url).rename(directory.new_path())
    other = directory.serve(data=shutil.copytree(production.data, directory.new_path()))
    other.kill()
    for server in production, other, other, other, other:
        count = len(list(server.data.glob("outbox/*/*"))) + 1
        ask(server.restart(), "SET", "key", "later")
        until(lambda s=server, n=count: len(list(s.data.glob("outbox/*/*"))) >= n, 60, "an object")
        server.kill()
    for file in sorted(other.data.glob("outbox/*/*"))[len(list(production.data.glob("outbox/*/*"))) :]:
        shutil.copy(file, production.data / file.relative_to(other.data))
    away.rename(directory.url)
    logged(production.restart(), "does not continue the one before it")
    assert (0, b"key") in directory.content()


@pytest.mark.parametrize("before", [":", "find . -maxdepth 1 -type f -delete", "rm -f outbox/START-* KNOWN-LOGS-*"])
def test_another_history_is_unpacked_beside_the_outbox(directory: Archive, before: str) -> None:
    """The last command leaves the directory as 0.5.0 does."""
    (old := directory.start_server("--redis-port", 0)).stop()
    rehearsal = directory.serve(data=shutil.copytree(old.data, directory.new_path()))
    ask(rehearsal, "SET", "rehearsed", 1)
    until_archived(rehearsal)
    rehearsal.stop()
    old.restart()
    for number in range(9):
        ask(old, "SET", number, 1)
    old.kill()
    subprocess.run(["sh", "-ec", before], cwd=rehearsal.data, check=True)
    shutil.copytree(old.data, rehearsal.data, dirs_exist_ok=True)
    ask(rehearsal.restart(), "SET", "last", 1)
    directory.assert_equals(rehearsal)
    assert metric(rehearsal, "gaps_total") == 1


@pytest.mark.slow
def test_a_restart_loop_makes_no_gap(directory: Archive, tmp_path: Path) -> None:
    (production := production_of(directory)).stop()
    wrong = ("--archive", "s3://bucket/x?endpoint=http://127.0.0.1:1", "--archive-credentials", tmp_path / "missing")
    for _ in range(35):
        assert run_to_exit("serve", "--port", 0, "--data", production.data, *wrong)[0] != 0
    directory.assert_equals(production.restart())
    assert metric(production, "gaps_total") == 0


def test_an_archive_that_has_lost_a_takeover_is_continued(directory: Archive) -> None:
    production_of(directory).stop()
    before = directory.names()
    (server := production_of(directory)).stop()
    for name in directory.names()[len(before) :]:
        directory.remove(name)
    ask(server.restart(), "SET", "key", "later")
    directory.assert_equals(server)


@pytest.mark.slow
def test_a_drill_yields_to_a_production_whose_machine_has_crashed(directory: Archive) -> None:
    (crashed := production_of(directory)).kill()
    rebooted = shutil.copytree(crashed.data, directory.new_path())
    with ThreadPoolExecutor() as pool:
        drill = pool.submit(directory.refusal, directory.new_path(), "--restore-if-empty", code=2)
        until(lambda: os.path.exists(f"{directory.url}/armazem-claim"), 60, "the claim")
        production = directory.serve(data=rebooted)
        assert metric(production, "sent_objects_total") > 0, "it serves only after it has won"
        assert "another server still writes" in drill.result()
    directory.assert_equals(production)
