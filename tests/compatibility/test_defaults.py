"""A default changes only on purpose: today's program has those of lists/defaults.toml."""

import re
from pathlib import Path

import pytest

from compatibility import defaults
from compatibility.defaults import EACH_PROBE, SECTIONS, TODAY
from compatibility.effective import PROBES, WITHOUT_PROBE, Probe, log_format, sizes
from released.history import extract
from support.server import ROOT

FORMATS = (ROOT / "docs/internals/formats.md").read_text("utf-8")
COMMITS = dict(re.findall(r"^\| (\d+\.\d+\.\d+) \| ([^|]+) \|", FORMATS, re.MULTILINE))


def test_the_declared_defaults_are_recorded() -> None:
    defaults.assert_declared(TODAY, defaults.declared())


@EACH_PROBE
def test_the_effective_defaults_are_recorded(probe: Probe) -> None:
    defaults.assert_effective(TODAY, probe)


def test_every_automatic_default_has_a_probe() -> None:
    """The program parses any other default like a flag's value, but `auto` says nothing about what it uses."""
    automatic = {name for name, value in defaults.declared().items() if value == "auto"}
    assert automatic.difference(*PROBES.values()) == WITHOUT_PROBE


def test_every_version_has_a_section() -> None:
    assert list(SECTIONS) == list(COMMITS)


@pytest.mark.parametrize("version", list(SECTIONS)[:-1])
def test_the_record_of_a_release_is_what_its_manual_says(version: str, tmp_path: Path) -> None:
    extract(COMMITS[version], tmp_path, "docs")
    [page] = tmp_path.rglob("configuration.md")
    defaults.assert_declared(version, defaults.declared_in(page.read_text("utf-8")))


def test_every_change_has_a_reason() -> None:
    known: set[str] = set()
    for version, section in SECTIONS.items():
        assert section.keys() <= {"new", "changed"}, version
        assert not known & section.get("new", {}).keys(), f"{version} calls a changed default new"
        for item, change in section.get("changed", {}).items():
            assert item in known and len(change["because"].split()) > 1, (version, item)
        known |= section.get("new", {}).keys()


@pytest.mark.parametrize(
    ("probe", "variable", "complaint"),
    [
        (log_format, "ARMAZEM_LOG_FORMAT=text", '"log-format, on a pipe" was json, and is text'),
        (sizes, "ARMAZEM_VALUE_MAX=3MiB", '"value-max, with 1 GiB of memory" was .*, and is 3MiB'),
    ],
    ids=["log-format", "value-max"],
)
def test_a_change_behind_the_same_declared_default_fails(probe: Probe, variable: str, complaint: str) -> None:
    prefix = ["env", variable]
    assert defaults.declared(prefix) == defaults.declared()
    with pytest.raises(pytest.fail.Exception, match=complaint):
        defaults.assert_effective(TODAY, probe, prefix)
