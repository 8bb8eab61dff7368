"""An archive that is down, emptied or left out never stops a write, says so, and catches up."""

import os

import pytest

from support.archives import ask, logged, metric, until_archived
from support.resp import RespConnection
from support.small_disk import small_disk
from support.wait import until


def test_an_outage_through_a_restart_leaves_no_gap(archive, make_client):
    server = archive.serve()
    until_archived(server)
    with archive.down():
        ask(server, "INCR", "count")
        assert "cannot " in logged(server, "the archive does not work")["reason"]
        until(lambda: metric(server, "lag_seconds") > 3, 60, "the lag grows")
        ask(server, "INCR", "count")
        server.stop()
        assert logged(server, "the archive lacks the last writes")["level"] == "error"
        assert "this disk is still needed" in archive.doctor("--data", server.data).text("warning archive unsent")
        assert metric(server.restart(), "lag_seconds") > 2
        assert make_client(server).request("GET", "/health/ready").status == 200
        assert ask(server, "INCR", "count") == 3
    archive.assert_equals(server)
    assert "warning archive unsent" not in archive.doctor("--data", server.data).wrong
    assert "gap" not in server.log().replace(archive.url, "").replace(str(server.data), "")


@pytest.mark.slow
def test_after_a_minute_the_console_gives_the_reason(directory, make_client):
    server = directory.serve()
    client = make_client(server)

    def problems():
        found = client.request("GET", "/cluster").json()["problems"]
        return [problem for problem in found if problem["problem"] == "archive-behind"]

    with directory.down():
        ask(server, "INCR", "count")
        (problem,) = until(problems, 180, "the problem", every=1)
        assert "No such file or directory" in problem["detail"]
        page, anchor = problem["guide"].split("#")
        assert f'id="{anchor}"' in client.request("GET", page).body.decode()
        assert client.request("GET", "/cluster").json()["tiers"][-1]["archive_lag_seconds"] > 30
    until(lambda: not problems(), 60, "the problem ends", every=0.5)


def test_an_emptied_archive_gets_a_new_copy(archive):
    server = archive.serve()
    ask(server, "SET", "key", "value")
    server.stop()
    for name in archive.names():
        archive.remove(name)
    assert "is gone from the archive" in logged(server.restart(), "has a gap")["reason"]
    archive.assert_equals(server)


def test_a_time_without_the_archive_is_a_gap(archive, start_server):
    server = archive.serve()
    ask(server, "MSET", "deleted", 1, "changed", 1)
    server.stop()
    last = archive.names()[-1]
    without = start_server("--redis-port", 0, data=server.data)
    logged(without, "no second copy")
    ask(without, "DEL", "deleted")
    ask(without, "INCR", "changed")
    without.stop()
    archive.assert_equals(server.restart())
    server.stop()
    assert archive.doctor().text("ok archive restorable").count("from ") == 2

    # The disk is lost before the new copy has arrived.
    for name in [name for name in archive.names() if name > last][1:]:
        archive.remove(name)
    printed = archive.refusal(archive.new_path(), "--restore-if-empty")
    assert "no complete copy" in printed and f"--at {last}" in printed


def overwrite_until_gap(server, mebibytes_max):
    """Each round waits for its object. Otherwise only the last value of many would get into the outbox."""
    value = os.urandom(8 << 20)
    for _ in range(mebibytes_max // 8):
        before = metric(server, "outbox_bytes")
        assert ask(server, "SET", "key", value) == "OK"
        until(
            lambda b=before: metric(server, "gaps_total") or metric(server, "outbox_bytes") > b + len(value), 60, "it"
        )
        if metric(server, "gaps_total"):
            break
    return logged(server, "has a gap")["reason"]


@pytest.mark.slow
def test_the_outbox_ends_at_one_gibibyte(directory):
    server = directory.serve("--archive-every", "20ms")
    until_archived(server)
    with directory.down():
        assert "too many changes wait" in overwrite_until_gap(server, 1100)
        assert 1000 << 20 < sum(path.stat().st_size for path in server.data.glob("outbox/*/*")) <= 1 << 30
        ask(server, "SET", "key", "written in the gap")
    directory.assert_equals(server)
    server.stop()
    for name in directory.names():
        directory.remove(name)


def test_the_outbox_gives_its_room_to_writes(directory, tmp_path):
    (mount := tmp_path / "disk").mkdir()
    with small_disk(mount, 600 << 10) as disk:
        server = directory.serve("--archive-every", "20ms", data=mount / "data", prefix=disk.enter)
        until_archived(server)
        with directory.down():
            assert "the data disk" in overwrite_until_gap(server, 600)
            assert metric(server, "outbox_bytes") < 20 << 20
            ask(server, "SET", "key", "written in the gap")
        directory.assert_equals(server)
        server.stop()


def test_a_start_without_room_for_a_full_copy_still_sends_an_object(directory, tmp_path):
    (mount := tmp_path / "disk").mkdir()
    with small_disk(mount, 100 << 10) as disk:
        server = directory.serve(data=mount / "data", prefix=disk.enter)
        server.stop()
        before = len(directory.names())
        server.start()
        assert len(directory.names()) > before, "otherwise a copy of the directory could go on beside it"
        server.stop()


def test_a_full_disk_is_archived_while_it_is_drained(directory, tmp_path):
    (mount := tmp_path / "disk").mkdir()
    with small_disk(mount, 300 << 10) as disk:
        server = directory.serve(data=mount / "data", prefix=disk.enter)
        ask(server, "RPUSH", "jobs", *range(1000))
        until_archived(server)
        (disk.seen / "other data").write_bytes(bytes(200 << 20))
        with RespConnection(server.redis_address) as redis:
            assert "no room" in redis("SET", "large", bytes(8 << 20)).text
            assert len(redis("LPOP", "jobs", 500)) == 500
        directory.assert_equals(server)
        server.stop()


def test_doctor_sees_an_old_archive_and_a_shared_disk(directory):
    server = directory.serve()
    server.stop()
    report = directory.doctor("--data", server.data, "--test-clock-offset", "1h")
    assert {"warning archive lag", "warning archive place"} <= report.wrong
