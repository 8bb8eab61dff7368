"""The decisions of a cluster's archive that need no server."""

import time
from types import SimpleNamespace

import pytest

from cluster.archive import options, state, times
from cluster.guard.archive import extraction, records, upkeep
from cluster.guard.archive.log_files import LogFiles
from cluster.guard.archive.progress import Progress
from cluster.guard.archive.records import Record
from cluster.guard.archive.repository import Copy
from cluster.settings import Settings
from support.saved_text import WAYS_TO_SAVE

FILE = 2 << 20
MOMENT = 1798552980  # It is 2026-12-29T14:03:00Z.


def copy_in(segment, at=None, timeline=1, data_bytes=1000):
    return Copy(str(segment), at or segment, timeline, segment * FILE + 40, segment * FILE + 90, data_bytes, 1, False)


@pytest.fixture
def log(tmp_path):
    """Timeline 2 was abandoned. Timeline 3 ends exactly with a file."""
    (tmp_path / "00000004.history").write_text("1\t0/1400100\tno target\n\n3\t1/0\tno target\n")
    return LogFiles(tmp_path, 4, FILE)


def test_each_segment_has_one_file(log):
    assert [log.path(segment).name for segment in (9, 10, 2047, 2048)] == [
        "000000010000000000000009",
        "00000003000000000000000A",
        "0000000300000000000007FF",
        "000000040000000100000000",
    ]


@pytest.mark.parametrize(
    ("missing", "base", "gaps"), [(0, "5", []), (1, "5", []), (3, "5", [[1, 5]]), (5, None, []), (8, None, [])]
)
def test_every_missing_file_is_noticed(log, missing, base, gaps):
    found = upkeep.judge([copy_in(1), copy_in(5)], set(range(9)) - {missing}, log, Record(next_segment=9))
    assert (found.base and found.base.label, found.gaps, found.wants_copy) == (base, gaps, base is None)
    assert (copy_in(1) in found.usable) == (missing != 1)


def test_a_copy_counts_only_with_its_log_and_on_this_timeline(log):
    waits = upkeep.judge([copy_in(5)], set(range(5)), log, Record(next_segment=5))
    assert waits.base is None and not waits.wants_copy
    assert upkeep.judge([copy_in(11, timeline=1)], set(range(20)), log, Record(next_segment=20)).wants_copy


@pytest.mark.parametrize(("data_bytes", "count"), [(30 << 20, 7), (10 << 30, 1), (100 << 30, 0)])
def test_the_copies_of_an_idle_week(data_bytes, count):
    copies = [copy_in(1, data_bytes=data_bytes)]
    for segment, now in enumerate(range(0, records.KEEP_SECONDS, records.ROUND_SECONDS)):
        if upkeep.is_outgrown(copies[-1], segment * FILE, Record(seen_at=now)):
            copies.append(copy_in(segment, now, data_bytes=data_bytes))
    assert len(copies) - 1 == count


def test_a_copy_of_the_disks_lacks_the_next_round():
    original = Progress()
    original.begin_round("a")
    copied = Progress.parse(original.text())
    original.begin_round("a")
    assert original.has_made("a", 1) and original.has_made("a", 2)
    assert not copied.has_made("a", 2) and not copied.has_made("b", 1)


def test_a_cluster_that_returns_is_an_owner_again():
    clusters = {"1": Record(seen_at=50), "2": Record(seen_at=90, continues={"1": 50})}
    assert records.owners(clusters) == ["2"]
    clusters["1"].seen_at = 70
    assert records.owners(clusters) == ["1", "2"]


def test_another_version_of_postgres_is_named(tmp_path):
    (tmp_path / "PG_VERSION").write_text("9\n")
    (tmp_path / "postgres").write_text("#!/bin/sh\necho 'postgres (PostgreSQL) 17.2 (Debian 17.2-9)'\n")
    (tmp_path / "postgres").chmod(0o755)
    with pytest.raises(RuntimeError, match="Install postgresql-9"):
        extraction.programs_for(tmp_path, tmp_path)
    (tmp_path / "PG_VERSION").write_text("17\n")
    assert (extraction.programs_for(tmp_path, tmp_path) / "postgres").exists()


def test_a_time_belongs_to_the_cluster_that_had_it():
    clusters = {"1": Record(until=50), "2": Record(until=90, continues={"1": 50})}
    copies = {"1": [copy_in(10), copy_in(30)], "2": [copy_in(70)]}
    repository = SimpleNamespace(system="2", of=lambda system: SimpleNamespace(copies=lambda: copies[system]))
    assert extraction.choose(repository, clusters, None) == ("2", 90, copies["2"])
    assert extraction.choose(repository, clusters, 20) == ("1", 20, [copy_in(10)])
    for outside in 5, 60, 91:
        with pytest.raises(OSError, match="outside the archive.*00:50Z, and from"):
            extraction.choose(repository, clusters, outside)


@pytest.mark.parametrize(
    ("progress", "values", "said"),
    [
        (Progress("/a", 990, is_restorable=True), {"archive": "/a"}, "note: archive: it restores"),
        (Progress("/a", 900, is_restorable=True), {"archive": "/a"}, "degraded: archive: it lacks"),
        (Progress("/a", 990), {"archive": "/a"}, "degraded: archive: new writes cannot"),
        (Progress("/a", 990, is_restorable=True), {"archive": "/b"}, "degraded: archive: the primary has not"),
        (Progress("/a", 990, is_restorable=True), {}, "degraded: archive: the setting /a is gone"),
    ],
)
def test_the_status(progress, values, said):
    (risk,) = state.of_progress(progress, 1000, values)
    assert str(risk).startswith(said)


@pytest.fixture
def one_hour_ahead():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize(
    "text",
    "2026-12-29T14:03:00Z|2026-12-29 15:03 +0100|2026-12-29 14:03 UTC|2026-12-29 15:03|15:03|"
    "today 15:03:00|2026-12-29T15:03:00+01:00|2026-12-29 11:03:00-03|"
    "120 minutes ago|2h ago|@1798552980|1798552980.0|1798552980000|2026-12-29T14:03:00.000000000Z".split("|"),
)
def test_the_times_of_one_server(one_hour_ahead, text):
    assert times.parse(text, MOMENT + 7200) == MOMENT


@pytest.mark.parametrize(
    "text", ["Dec 29", "10 minutes", "2026-13-01 00:00", "2026-12-29 14:03 EST", "2036-01-01 00:00"]
)
def test_other_times_are_refused(text):
    with pytest.raises(ValueError, match="is not a time|in the future"):
        times.parse(text, MOMENT)


@pytest.mark.parametrize(
    ("given", "cause"),
    [
        ({"archive": "s3://b/p"}, "needs archive-credentials"),
        ({"archive": "s3://b/p?endpoint=http://host"}, "needs TLS"),
        ({"archive": "s3://b/p?regoin=x"}, "no parameter 'regoin'"),
        ({"archive": "s3:/b"}, "write a directory, or"),
        ({"archive": "/a", "archive-keep": "7"}, "not a duration"),
        ({"archive-keep": "7d"}, "no effect without archive"),
    ],
)
def test_wrong_settings(tmp_path, given, cause):
    with pytest.raises(ValueError, match=cause):
        Settings.make(tmp_path, options=given)


@pytest.mark.parametrize("way", WAYS_TO_SAVE)
def test_credentials_as_people_save_them(tmp_path, way):
    (tmp_path / "keys").write_bytes(WAYS_TO_SAVE[way]("export AWS_ACCESS_KEY_ID=id\naws_secret_access_key = 'a/+='\n"))
    assert options.keys_in(tmp_path / "keys") == {"key": "id", "key-secret": "a/+="}


@pytest.mark.parametrize(
    ("reached", "position", "is_whole"),
    [(99, 8 * FILE, True), (101, 8 * FILE - 50, True), (99, 8 * FILE - 50, False), (101, 7 * FILE, False)],
)
def test_a_replay_that_ends_within_the_last_file_needs_the_last_commit(reached, position, is_whole):
    assert extraction.has_whole_log(Record(next_segment=8, base="1", until=100), reached, position, FILE) == is_whole
