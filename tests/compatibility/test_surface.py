"""Nothing that users' programs rely on disappears: the files in lists/ only grow."""

import pytest

from compatibility.servers import Unavailable
from compatibility.surface import LISTS, PARTS, complaints, record, recorded


@pytest.mark.parametrize("name", PARTS)
def test_today_has_all_that_is_recorded(name):
    try:
        today = set(PARTS[name]())
    except Unavailable as missing:
        pytest.skip(str(missing))
    found = complaints(LISTS / f"{name}.txt", today)
    if found:
        pytest.fail("\n".join(found), pytrace=False)


def test_every_list_is_checked():
    assert {file.stem for file in LISTS.glob("*.txt") if recorded(file)} == set(PARTS)


def test_recording_does_not_excuse_a_removal(tmp_path):
    file = tmp_path / "commands.txt"
    record(file, {"flag: --kept", "flag: --old"})
    today = {"flag: --kept", "flag: --new"}
    removed, added = complaints(file, today)
    assert removed.startswith("removed") and removed.endswith("--old") and added.endswith("--new")
    assert record(file, today) == ["flag: --new"]
    assert complaints(file, today) == [removed]
