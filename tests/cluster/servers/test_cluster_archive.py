"""The life of a cluster's archive, by the commands of its manual. Each test continues the one before."""

import contextlib
import json
import re
import shutil
import subprocess
import time

import pytest

from cluster.archive import state
from cluster.archive.tool import system_of
from cluster.guard.archive.site import Site as NodeSite
from support import minio
from support.archived_cluster import CONTINUE, DRILL, GO_BACK, TURN_ON, Site
from support.client import Client
from support.cluster_view import ClusterView
from support.redis_content import content_of
from support.wait import until

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def archive(module_scratch):
    (module_scratch / "archive").mkdir()
    return module_scratch / "archive"


@pytest.fixture(scope="module")
def site(module_scratch, archive, tmp_path_factory):
    with contextlib.closing(Site(module_scratch, "data", archive)) as made:
        try:
            assert "archive: it restores the times from" in made.succeeds(f"{TURN_ON} {made.options}")
            yield made
        finally:
            shutil.copytree(made.data / "logs", tmp_path_factory.mktemp("logs"), dirs_exist_ok=True)


def test_the_moment_before_a_flush_after_a_failover(site):
    site.call("RPUSH", "jobs", *range(1000))
    killed = site.primary().name
    site.cluster.kill(killed)
    assert site.call("HSET", "after", "the", "failover") == 1
    site.call("SET", "cached", "before")
    site.cluster.start(killed)
    site.before_flush = content_of(site.redis)
    assert site.call("FLUSHALL") == "OK"
    with contextlib.closing(Client(ClusterView(site.cluster).front())) as http:
        assert http.put("cached", b"undone", {"Prefer": "wait=30"}).status == 201
        site.cluster.stop("worker")
        assert http.put("queued", b"undone", {"Prefer": "respond-async"}).status == 202
    (site.flushed_at,) = re.findall(r"restore_at\W+([\w:.-]+)", (site.data / "logs/api-1.log").read_text())
    assert "Restored the state of" in site.succeeds(GO_BACK, site.flushed_at)
    ClusterView(site.cluster).wait_until_drained()
    with contextlib.closing(Client(ClusterView(site.cluster).front())) as http:
        assert http.get("cached", {}, "?raw").body == b"before"
    assert content_of(site.redis) == site.before_flush
    assert site.progress().gap_count == 0


def test_a_drill_and_wrong_commands_change_nothing(site, archive):
    pids = {file: file.read_text() for file in site.data.glob("pids/*.pid")}
    assert "Wrote and checked" in site.succeeds(DRILL)
    assert "is outside the archive, which has the times from" in site.fails(GO_BACK, "2 days ago")
    assert "is in the future" in site.fails(GO_BACK, round(time.time() + 600))
    other = Site(site.folder, "other", archive)
    assert "Wrote and checked" in other.succeeds(f"{CONTINUE} --backup elsewhere.dump")
    assert "belongs to another cluster" in other.fails(f"{TURN_ON} {other.options}")
    assert "which is running" in other.fails(f"{CONTINUE} {other.options}")
    assert "is no directory" in other.fails(f"--archive missing {other.options}")
    assert not other.data.exists() and len(list(archive.glob("backup/*"))) == 1
    assert {file: file.read_text() for file in pids} == pids


def test_a_new_cluster_continues_after_the_loss_of_all_disks(site, capsys):
    def write():
        site.call("SET", "last", now := time.time())
        return now

    def is_just_before_a_round():
        return 17 < write() - site.progress().until < 19

    write()
    site.catch_up()
    until(is_just_before_a_round, 180, "the worst moment")
    last = write()
    site.close()
    shutil.rmtree(site.data)
    assert "archive: it restores" in site.succeeds(f"{CONTINUE} {site.options}")
    lost_seconds = last - float(site.call("GETDEL", "last"))
    assert lost_seconds < 60
    with capsys.disabled():
        print(f"\nall disks lost: {lost_seconds:.1f} s of writes are missing")
    assert content_of(site.redis) == site.before_flush
    assert "Wrote and checked" in site.succeeds(f"{GO_BACK} --backup earlier.dump", site.flushed_at)


def test_an_absent_archive_is_reported_and_keeps_no_log(site, archive):
    away = archive.rename(archive.with_name("away"))
    site.await_problem("is no directory")
    assert "degraded: archive" in site.fails("--status")
    site.call("SET", "during", "the outage")
    in_gap, primary = time.time(), site.primary()
    unsent = primary.sql("SELECT pg_walfile_name(pg_current_wal_lsn())").strip()

    def is_reused():
        primary.sql("SELECT pg_logical_emit_message(true, '', ''); SELECT pg_switch_wal();" * 90 + "CHECKPOINT;")
        return not (primary.database / "pg_wal" / unsent).exists()

    until(is_reused, 300, "PostgreSQL to reuse a file that was not sent")
    until(lambda: site.metric("armazem_archive_lag_seconds") > 60, 120, "the alert's condition", every=1)
    assert not archive.exists()
    away.rename(archive)
    site.catch_up()
    assert "it has a gap between" in site.succeeds("--status")
    until(lambda: site.metric("armazem_archive_gaps_total") == 1, 60, "the count of gaps", every=1)
    assert "target was reached); the last time before that is" in site.fails(GO_BACK, in_gap)
    assert "Wrote and checked" in site.succeeds("--at now --backup after-gap.dump")


def test_a_lost_file_is_found_and_mended(site, archive):
    max(archive.glob("archive/*/*/*/*.zst"), key=lambda file: file.stat().st_mtime).unlink()
    until(lambda: site.progress().gap_count == 2, 240, "the gap", every=1)
    site.catch_up()
    assert "Wrote and checked" in site.succeeds("--at now --backup mended.dump")


def test_lost_lists_are_written_again_and_damaged_ones_raise_the_alert(site, archive):
    site.catch_up()
    earlier, lists = site.progress().until, sorted(archive.glob(f"*/{system_of(site.data)}/*.info*"))
    for file in lists[2:]:
        file.write_text("damaged")
    site.await_problem("cannot be checked")
    assert not state.catch_up(site.primary(), 5)
    for file in lists:
        file.unlink()
    site.catch_up()
    assert "Wrote and checked" in site.succeeds(f"{GO_BACK} --backup relisted.dump", earlier)


def test_moved_files_need_a_confirmation_under_any_name_of_the_archive(site, archive):
    site.cluster.stop()
    site.data.rename(site.folder / "original")
    subprocess.run(["cp", "-a", site.folder / "original", site.data], check=True, timeout=600)
    shutil.rmtree(site.folder / "original")
    (site.folder / "alias").symlink_to(archive)
    site.succeeds("--only sql --archive alias")
    site.await_problem("were copied or moved")
    (site.data / site.progress().problem.split()[-1]).unlink()
    site.catch_up()
    nodes = [NodeSite(folder, site.url) for folder in site.data.glob("postgres-?/archive")]
    until(lambda: not any(node.is_copy() for node in nodes), 10, "the standbys to follow")


def test_a_shorter_retention_prunes_and_a_copy_of_the_disks_writes_nothing(site, archive):
    site.cluster.stop()
    subprocess.run(["cp", "-a", site.data, site.folder / "copy"], check=True, timeout=600)
    oldest = sorted(archive.glob("backup/*/*F"), key=lambda path: path.name)[:2]
    site.succeeds("--archive-keep 1m --only sql")
    until(lambda: not any(path.exists() for path in oldest), 240, "the old copies to go", every=1)
    assert "Wrote and checked" in site.succeeds(f"{GO_BACK} --backup kept.dump", "5s ago")
    site.cluster.stop()
    (record,) = archive.glob("backup/*/armazem.json")
    assert json.loads(record.read_text())["keep_seconds"] == 60
    before = {file: file.stat().st_mtime for file in archive.rglob("*")}
    shutil.rmtree(site.data)
    (site.folder / "copy").rename(site.data)
    site.succeeds("--only sql")
    site.await_problem("a copy or was rolled back")
    assert {file: file.stat().st_mtime for file in archive.rglob("*")} == before
    for file in record, *site.data.glob("postgres-?/archive/site"):
        file.unlink()
    assert not state.catch_up(site.primary(), 5) and not record.exists()


@pytest.mark.skipif(bool(minio.MISSING), reason=str(minio.MISSING))
def test_a_bucket(site, tmp_path):
    site.close()
    keys = site.folder / "keys"
    with contextlib.closing(minio.Minio(tmp_path, "IP:127.0.0.1,DNS:localhost")) as bucket:
        site.url = bucket.url("shop").replace("127.0.0.1", "localhost")
        keys.write_text(f"AWS_ACCESS_KEY_ID={minio.KEY_ID}\nAWS_SECRET_ACCESS_KEY=wrong\n")
        assert "403 (Forbidden)" in site.fails(f"{TURN_ON} --archive-credentials keys")
        keys.write_text(keys.read_text().replace("wrong", minio.SECRET))
        assert "archive: it restores" in site.succeeds(f"{TURN_ON} --archive-credentials keys")
        before, at = content_of(site.redis), time.time()
        site.call("FLUSHALL")
        site.succeeds(GO_BACK, at)
        assert content_of(site.redis) == before
