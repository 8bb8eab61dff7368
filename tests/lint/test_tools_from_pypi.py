"""The linters from PyPI are installed once, and serve all later runs."""

import subprocess

from support import pypi


def test_a_tool_outlives_the_link_through_which_it_was_installed(tmp_path, monkeypatch):
    cache, link = tmp_path / "cache", tmp_path / "link"
    cache.mkdir()
    link.symlink_to(cache)
    monkeypatch.setattr(pypi, "CACHE", link)
    pypi.program("mypy", "mypy")
    link.unlink()

    monkeypatch.setattr(pypi, "CACHE", cache)
    assert subprocess.check_output([pypi.program("mypy", "mypy"), "--version"], timeout=120).startswith(b"mypy ")


def test_a_tool_runs_after_the_cache_has_moved(tmp_path, monkeypatch):
    monkeypatch.setattr(pypi, "CACHE", tmp_path / "old")
    pypi.program("ruff", "ruff")

    monkeypatch.setattr(pypi, "CACHE", (tmp_path / "old").rename(tmp_path / "new"))
    assert subprocess.check_output([pypi.program("pip", "ruff"), "--version"], timeout=120).startswith(b"pip ")
