"""Reads lists/defaults.toml, and compares a program with it."""

import re
import tomllib
from collections.abc import Callable

import pytest

from compatibility.effective import PROBES, Findings, Prefix, Probe, timeouts
from compatibility.servers import Unavailable, armazem
from compatibility.surface import LISTS

SECTIONS = tomllib.loads((LISTS / "defaults.toml").read_text("utf-8"))
TODAY = list(SECTIONS)[-1]
EACH_PROBE = pytest.mark.parametrize(
    "probe", [pytest.param(probe, marks=[pytest.mark.slow] if probe is timeouts else []) for probe in PROBES]
)


def recorded(version: str, is_wanted: Callable[[str], bool]) -> Findings:
    """A version inherits all that its section does not name."""
    defaults: Findings = {}
    for name in list(SECTIONS)[: list(SECTIONS).index(version) + 1]:
        defaults |= SECTIONS[name].get("new", {})
        defaults |= {item: change["to"] for item, change in SECTIONS[name].get("changed", {}).items()}
    return {item: value for item, value in defaults.items() if is_wanted(item)}


def complaints(before: Findings, found: Findings, version: str) -> list[str]:
    lines = [f'missing: "{item}"' for item in sorted(before.keys() - found.keys())]
    for item, value in found.items():
        if item not in before:
            lines.append(f'new; add to ["{version}".new] in lists/defaults.toml: "{item}" = "{value}"')
        elif value != before[item]:
            lines.append(
                f'"{item}" was {before[item]}, and is {value}. Repair the program. If the change is intended, add to '
                f'["{version}".changed] in lists/defaults.toml: "{item}" = {{ to = "{value}", because = "…" }}'
            )
    return lines


def assert_recorded(version: str, found: Findings, is_wanted: Callable[[str], bool]) -> None:
    if lines := complaints(recorded(version, is_wanted), found, version):
        pytest.fail("\n".join(lines), pytrace=False)


def declared_in(table: str) -> Findings:
    """`table` is that of `armazem settings --markdown`, which each release's configuration.md contains."""
    return dict(re.findall(r"^\| `--([\w-]+)` \| `\w+` \| [^|]+ \| `([^`]*)` \|", table, re.MULTILINE))


def declared(prefix: Prefix = ()) -> Findings:
    return declared_in(armazem("settings", "--markdown", prefix=prefix))


def assert_declared(version: str, found: Findings) -> None:
    assert_recorded(version, found, lambda item: "," not in item)


def assert_effective(version: str, probe: Probe, prefix: Prefix = ()) -> None:
    try:
        found = probe(prefix)
    except Unavailable as missing:
        pytest.skip(str(missing))
    assert_recorded(version, found, lambda item: "," in item and item.partition(",")[0] in PROBES[probe])
