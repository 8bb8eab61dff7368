"""Only a finished restore to a named time removes acknowledged writes, and it has the state that it reports."""

import contextlib
import fcntl
import os
import pty
import re
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import backup
from cluster.archive import times
from cluster.archive.tool import system_of
from cluster.guard.archive.records import ROUND_SECONDS
from cluster.postgres import DATABASE
from faults.clock_kinds import with_variables
from support.archived_cluster import CONTINUE, DRILL, GO_BACK, TURN_ON, Site
from support.client import Client
from support.cluster_view import ClusterView
from support.fake_clock import FakeClock, library
from support.server import binary, child_environment
from support.wait import SCALE, until

pytestmark = pytest.mark.slow
FULL_COPIES = "archive/backup/*/*F/backup.manifest"


@pytest.fixture(scope="module")
def site(module_scratch):
    (module_scratch / "archive").mkdir()
    with contextlib.closing(Site(module_scratch, "data", module_scratch / "archive")) as made:
        made.succeeds(f"{TURN_ON} {made.options}")
        yield made


def reported_time(text):
    return times.parse(re.search(r"the state of (\S+)", text)[1])


def test_a_damaged_full_copy_is_replaced(site):
    (file,) = site.folder.glob("archive/backup/*/*F/bundle/1")
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)
    assert "is damaged. The cluster replaces it" in site.fails(DRILL)
    until(lambda: site.progress().gap_count == 1, 120, "the alert", every=1)
    site.catch_up()
    assert "Wrote and checked" in site.succeeds(DRILL)


def with_zeros(content):
    return bytes(len(content))


def with_a_wrong_header(content):
    """The file is still well compressed, and no record has a wrong checksum."""
    plain = subprocess.run(["zstd", "-d"], input=content, capture_output=True, check=True, timeout=60).stdout
    return subprocess.run(["zstd"], input=b"??" + plain[2:], capture_output=True, check=True, timeout=60).stdout


@pytest.mark.parametrize(("at", "damaged"), [("now", with_a_wrong_header), ("'1 second ago'", with_zeros)])
def test_a_damaged_log_brings_a_new_copy(site, at, damaged):
    drill = f"--at {at} --backup log-{len(at)}.dump"
    gaps = site.progress().gap_count
    for _ in range(2):
        site.call("SET", "in", "the damaged log")
        site.catch_up()
    file = sorted(site.folder.glob("archive/archive/*/*/*/*.zst"))[-1]
    file.write_bytes(damaged(file.read_bytes()))
    site.primary().sql("SELECT pg_sleep(2)")
    assert "is damaged. The cluster replaces it" in site.fails(drill)
    until(lambda: site.progress().gap_count > gaps, 120, "the alert", every=1)
    site.catch_up()
    site.primary().sql("SELECT pg_sleep(2)")  # The time of a copy is rounded up.
    assert "Wrote and checked" in site.succeeds(drill)


def test_a_drill_does_not_depend_on_its_output(site):
    with open("/dev/full", "w") as full, site.begin("--at now --backup silent.dump", stdout=full) as drill:
        assert drill.wait(300 * SCALE) == 120
    assert (site.folder / "silent.dump").stat().st_size


def test_a_drill_does_not_depend_on_reading_ahead(site):
    """pgBackRest's background readers can race for their lock, and the loser's file never comes. Here, all lose."""
    scratch = site.data / "archive-reading"
    with site.begin("--at now --backup locked.dump") as drill:
        assert "Reading the full copy" in drill.stdout.readline()
        with open(scratch / f"{system_of(site.data)}-archive.lock", "w") as lock:
            os.fchmod(lock.fileno(), 0o666)
            fcntl.flock(lock, fcntl.LOCK_EX)
            print(0, "another-reader", sep="\n", file=lock, flush=True)
            try:
                said, _ = drill.communicate(timeout=45 * SCALE)
            finally:
                drill.kill()
    assert "Wrote and checked" in said


def test_a_bulk_load_does_not_wait_for_the_next_round(site):
    """Otherwise PostgreSQL reuses files that were not sent. bench/cluster_restore.py runs a whole load."""
    site.catch_up()
    last = site.progress().until
    site.primary().sql("SELECT pg_logical_emit_message(true, '', repeat('x', 65 << 20))")
    until(lambda: site.progress().until > last, 120, "the next round", every=0.5)
    assert site.progress().until - last < ROUND_SECONDS - 1


def test_the_drill_without_its_file_loses_nothing(site):
    stop = threading.Event()

    def count():
        counted = 0
        while not stop.wait(0.02):
            counted = site.call("INCR", "count")
            assert isinstance(counted, int), counted
        return counted

    with ThreadPoolExecutor(1) as pool:
        counting = pool.submit(count)
        try:
            assert "Nothing is restored" in site.succeeds("--at now")
        finally:
            stop.set()
        assert 0 < counting.result() == int(site.call("GET", "count"))


def test_a_terminal_has_time_to_cancel(site):
    at = time.time()
    site.call("SET", "later", "kept")
    screen, terminal = pty.openpty()
    with open(screen) as lines, site.begin(GO_BACK, at, stdin=terminal, stdout=terminal) as restore:
        os.close(terminal)
        announcement = next(line for line in lines if "undoes all later writes" in line)
        assert "Ctrl-C" in next(lines)
        restore.send_signal(signal.SIGINT)
    assert restore.returncode == 128 + signal.SIGINT
    assert at - 25 < reported_time(announcement) <= at
    assert site.call("GET", "later") == b"kept"


@pytest.mark.parametrize(
    ("words", "is_undone"), [("Stopping the APIs", False), ("Writing the queue", False), ("Restored the state", True)]
)
def test_an_interrupted_restore_leaves_one_whole_state(site, words, is_undone):
    keys = [f"{words[:7]}-{number}" for number in range(20)]
    at = time.time()
    site.call("SET", keys[0], "applied")
    site.cluster.stop("worker")
    with contextlib.closing(Client(ClusterView(site.cluster).front())) as http:
        assert {http.put(key, b"queued", {"Prefer": "respond-async"}).status for key in keys[1:]} == {202}
    with site.begin(GO_BACK, at) as restore:
        assert any(words in line for line in restore.stdout)
        restore.send_signal(signal.SIGINT)
        restore.communicate(timeout=120)
    site.succeeds("")
    ClusterView(site.cluster).wait_until_drained()
    assert site.call("EXISTS", *keys) == (0 if is_undone else len(keys))


def queue_a_write_that_the_store_refuses(site, key):
    site.cluster.stop("worker")
    with contextlib.closing(Client(ClusterView(site.cluster).front())) as http:
        assert http.put(key, b"queued", {"Prefer": "respond-async"}).status == 202
    site.primary().sql(f"ALTER DATABASE {DATABASE} SET default_transaction_read_only = on")


def test_so_does_one_whose_earlier_data_takes_no_write(site):
    at = time.time()
    queue_a_write_that_the_store_refuses(site, "never-applied")
    with site.begin(GO_BACK, at) as restore:
        assert any("Restored the state" in line for line in restore.stdout)
        restore.kill()
    site.succeeds("")
    until(lambda: backup.waiting_in(backup.queued(site.cluster)) == 0, 60, "an empty queue", every=1)
    assert site.call("EXISTS", "never-applied") == 0
    assert backup.queued(site.cluster)[backup.DEAD_LETTERS] == 1
    backup.ask_broker(site.cluster, "DELETE", f"/queues/armazem/{backup.DEAD_LETTERS}/contents")


def test_if_that_one_is_given_up_the_next_start_tells_how_to_get_the_queued_writes(site):
    at = time.time()
    queue_a_write_that_the_store_refuses(site, "set-aside")
    with site.begin(GO_BACK, at) as restore:
        assert any("Moving them" in line for line in restore.stdout)
        until(lambda: (backup.queued(site.cluster) or {}).get(backup.DEAD_LETTERS), 60, "a dead letter")
        restore.kill()
    site.primary().sql(f"ALTER DATABASE {DATABASE} RESET default_transaction_read_only")
    site.cluster.stop()
    assert "dead letters (1). Replay" in site.succeeds("")
    for _ in range(3):  # The broker has no count yet for the queues of a new API.
        site.cluster.stop("api")
        assert "dead letters (1). Replay" in site.succeeds("")
    replay = [binary(), "deadletters", "replay", "--all", "--config", site.data / "migrate/armazem.toml"]
    subprocess.run(replay, env=child_environment({}), check=True, timeout=60)
    until(lambda: site.call("GET", "set-aside") == b"queued", 60, "the replayed write")


@pytest.fixture(scope="module")
def clock(site):
    """It is that of PostgreSQL."""
    if not library():
        pytest.skip("a clock that jumps needs the Debian package libfaketime")
    cluster, fake = site.cluster, FakeClock(site.folder / "clock")
    for node in cluster.tiers["sql"].servers:
        node.command = lambda usual=node.command: with_variables(usual(), fake.variables())
    cluster.stop("sql")
    cluster.start("sql")
    return fake


def dump_has(site, file, key):
    dumped = subprocess.run(
        ["pg_restore", "-a", "-t", "armazem_records", "-f-", site.folder / file],
        capture_output=True,
        check=True,
        timeout=120,
    )
    return f"\\x{key.encode().hex()}\t".encode() in dumped.stdout


def test_a_clock_that_was_behind_does_not_move_later_writes_into_the_past(site, clock):
    """It goes back to just after the newest full copy, so that the next one gets a time before `at`."""
    newest = max(file.stat().st_mtime for file in site.folder.glob(FULL_COPIES))
    until(lambda: time.time() > newest + 70, 120, "room for a copy", every=1)
    site.call("SET", "before", "the time")
    at = time.time()
    site.call("SET", "behind", "the time")
    site.catch_up()
    copies = set(site.folder.glob(FULL_COPIES))
    clock.set((newest + 3 - time.time()) / 60)
    until(lambda: set(site.folder.glob(FULL_COPIES)) - copies, 120, "a new copy", every=1)
    clock.set(0)
    site.succeeds(f"{GO_BACK} --backup behind.dump", at)
    assert dump_has(site, "behind.dump", "before") and not dump_has(site, "behind.dump", "behind")


def test_a_clock_that_was_ahead_between_two_rounds_hides_no_write(site, clock):
    site.catch_up()
    gaps, copies = site.progress().gap_count, set(site.folder.glob(FULL_COPIES))
    clock.set(8)
    site.primary().sql("SELECT pg_sleep(3), pg_logical_emit_message(true, '', '')")
    clock.set(0)
    until(lambda: site.progress().gap_count > gaps, 120, "the report", every=0.2)
    until(lambda: set(site.folder.glob(FULL_COPIES)) - copies, 120, "a new copy", every=1)
    site.catch_up()
    site.primary().sql("SELECT pg_sleep(1)")  # The time of a copy is rounded up.
    site.call("SET", "after", "the short jump")
    site.succeeds(f"{GO_BACK} --backup short.dump", time.time())
    assert dump_has(site, "short.dump", "after")


@contextlib.contextmanager
def guards_paused(site):
    """A guard reads no clock while it uploads, and a failover loses its last readings."""
    guards = [node.guard.identity() for node in site.cluster.tiers["sql"].servers]
    for guard in guards:
        guard.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for guard in guards:
            guard.signal(signal.SIGCONT)


def test_a_jump_that_no_guard_has_seen_hides_no_write(site, clock):
    site.catch_up()
    gaps = site.progress().gap_count
    site.call("SET", "before", "the unseen jump")
    primary = site.primary()
    with guards_paused(site):
        clock.set(8)
        primary.sql("SELECT pg_sleep(3), pg_logical_emit_message(true, '', '')")
        primary.sql("SELECT pg_switch_wal()")
        clock.set(0)
        # Each process of PostgreSQL keeps its offset for up to two seconds.
        returned = time.monotonic()
        until(lambda: time.monotonic() > returned + 2, 10, "all processes", every=0.5)
    site.call("SET", "after", "the unseen jump")
    written = time.time()
    until(lambda: site.progress().until > written, 120, "the next round", every=1)
    assert site.progress().gap_count == gaps
    refusal = site.fails(f"{GO_BACK} --backup unseen.dump", written)
    named = times.parse(re.search(r"clock was wrong after (\S+);", refusal)[1])
    assert written - 30 < named < written - 3
    assert "Wrote and checked" in site.succeeds(f"{GO_BACK} --backup unseen.dump", named)


def test_a_clock_that_was_ahead_hides_no_write(site, clock):
    gaps, copies = site.progress().gap_count, set(site.folder.glob(FULL_COPIES))
    clock.set(60)
    until(lambda: site.progress().until > time.time() + 600, 120, "a round in the future", every=1)
    clock.set(0)
    until(lambda: site.progress().gap_count > gaps, 120, "the report", every=0.2)
    site.call("SET", "after", "the jump")
    written = time.time()
    assert reported_time(site.succeeds("--at now --backup newest.dump")) >= int(written)
    until(lambda: set(site.folder.glob(FULL_COPIES)) - copies, 120, "a new copy", every=1)
    site.catch_up()
    site.call("SET", "after", "the copy")
    written = time.time()
    assert reported_time(site.succeeds(f"{GO_BACK} --backup named.dump", written)) >= int(written) - 1


def outrun_the_change_log(site):
    """The workers drop all but the last million changes in this way."""
    for number in range(100):
        site.call("SET", "far", number)
    last = site.primary().sql("SELECT max(position) - 1 FROM armazem_changes", DATABASE).strip()
    drop = f"DELETE FROM armazem_changes WHERE position <= {last}"
    site.primary().sql(f"{drop}; UPDATE armazem_meta SET number = {last} WHERE name = 'changes'", DATABASE)


@pytest.mark.parametrize("is_far_behind", [False, True])
def test_the_newest_state_does_not_replace_writes_that_are_older_than_it(site, is_far_behind):
    """The archive's cluster runs after the other one has taken them."""
    original, moved = site.data, site.folder / f"moved-{is_far_behind}"
    site.succeeds("")
    site.cluster.stop()
    subprocess.run(["cp", "-a", original, moved], check=True, timeout=600)
    try:
        site.data = moved
        site.succeeds("")
        assert site.call("SET", "of", "the moved") == "OK"
        site.cluster.stop()
        site.data = original
        site.succeeds("")
        if is_far_behind:
            outrun_the_change_log(site)
        site.cluster.stop()
        site.data = moved
        assert "may have writes that the archive lacks" in site.fails(CONTINUE)
        site.succeeds("")
        assert site.call("GET", "of") == b"the moved"
    finally:
        site.cluster.stop()
        site.data = original


def test_disks_that_were_rolled_back_get_the_newest_state_unless_they_have_newer_writes(site):
    site.succeeds("")
    site.call("SET", "of", "the snapshot")
    site.cluster.stop()
    subprocess.run(["cp", "-a", site.data, site.folder / "snapshot"], check=True, timeout=600)
    site.succeeds("")
    site.call("SET", "of", "the archive")
    site.cluster.stop()
    site.data.rename(site.folder / "production")
    (site.folder / "snapshot").rename(site.data)
    try:
        assert "Restored the state" in site.succeeds(CONTINUE)
        assert site.call("SET", "of", "the disks", "GET") == b"the archive"
        refusal = site.fails(CONTINUE)
        assert "may have writes that the archive lacks" in refusal
        assert site.call("GET", "of") == b"the disks"
        assert "Restored the state" in site.succeeds(refusal[refusal.rindex("--at") :])
        assert site.call("GET", "of") == b"the archive"
    finally:
        site.cluster.stop()
        shutil.rmtree(site.data)
        (site.folder / "production").rename(site.data)
