"""When a guard takes a disk for hanging, and when for sound."""

import errno
from pathlib import Path
from unittest import mock

import pytest

from cluster.guard.damaged_pages import DamagedPages
from cluster.guard.hanging_disk import HANGING_LOOKS, DiskHistory, HangingDisk


def sync(history: DiskHistory, seconds: int = 0, times: int = 1) -> bool:
    """Returns whether the disk counted as hanging meanwhile."""
    has_hung = False
    for _ in range(times):
        for _ in range(seconds):
            history.note(has_ended=False, has_succeeded=False)
            has_hung |= history.hangs()
        history.note(has_ended=True, has_succeeded=True)
    return has_hung


def test_a_slow_disk_neither_hangs_nor_is_sound() -> None:
    history = DiskHistory()
    assert not sync(history, seconds=9, times=100) and not history.is_sound()


def test_a_disk_is_not_sound_right_after_a_stall() -> None:
    history = DiskHistory()
    assert sync(history, seconds=10) and not history.is_sound()
    assert not sync(history, times=10) and history.is_sound()
    history.note(has_ended=True, has_succeeded=False)
    assert not history.is_sound()


@pytest.mark.parametrize(("code", "gives_way"), [(errno.EIO, True), (errno.EROFS, True), (errno.ENOSPC, False)])
def test_a_sync_that_fails_at_once(code: int, gives_way: bool, tmp_path: Path) -> None:
    node = mock.Mock(database=tmp_path / "data")
    node.session().rows.return_value = [(False, "")]
    node.successor.return_value = None
    with mock.patch("os.fdatasync", side_effect=OSError(code, "no")):
        duty = HangingDisk(node, mock.sentinel.pid)
        for _ in range(HANGING_LOOKS):
            duty.sync.join()
            with pytest.raises(OSError, match="the test of the disk fails"):
                duty.look()
    assert node.successor.called == gives_way


def test_a_new_primary_has_more_time() -> None:
    history = DiskHistory()
    history.since_standby = 0
    assert not sync(history, seconds=20) and sync(history, seconds=25)
    sync(history, times=600)
    assert sync(history, seconds=10)


@pytest.mark.parametrize(("connected", "switches"), [(["sound", "frozen"], False), (["sound"], True)])
def test_a_damaged_primary_does_not_stop_beside_a_frozen_standby(connected: list[str], switches: bool) -> None:
    members = [{"name": name, "host": name, "port": 1} for name in ("sound", "frozen")]
    rows = {"": [(name,) for name in connected], "sound:1": [(1,)], "frozen:1": []}
    node = mock.Mock(session=lambda address="": mock.Mock(rows=lambda *_: rows[address]))
    node.successor.return_value = members[0]
    node.patroni.get.return_value = {"members": members}
    DamagedPages(node).switch_over()
    assert node.patroni.change.called == switches
