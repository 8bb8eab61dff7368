"""The package's units for systemd."""

import re

from support.server import ROOT

# By default, systemd gives a unit up after this many starts within this time.
STARTS_MAX, WITHIN_SECONDS = 5, 10


def test_systemd_never_gives_up_a_service_that_fails_at_once() -> None:
    units = list((ROOT / "deploy/package").glob("*.service"))
    assert units
    for unit in units:
        pause = re.search(r"^RestartSec=(\d+)$", unit.read_text(), re.MULTILINE)
        assert pause and int(pause[1]) * STARTS_MAX > WITHIN_SECONDS, unit.name
