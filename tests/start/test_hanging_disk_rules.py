"""When a guard takes a disk for hanging, and when for sound."""

from cluster.guard.hanging_disk import DiskHistory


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


def test_a_new_primary_has_more_time() -> None:
    history = DiskHistory()
    history.since_standby = 0
    assert not sync(history, seconds=20) and sync(history, seconds=25)
    sync(history, times=600)
    assert sync(history, seconds=10)
