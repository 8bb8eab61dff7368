"""The list of defaults tells the truth about the last release, whose program is asked like today's."""

from pathlib import Path

from compatibility.defaults import EACH_PROBE, assert_effective
from compatibility.effective import Probe
from released.history import instead


@EACH_PROBE
def test_the_last_release_has_its_effective_defaults(probe: Probe, program_0_5_0: Path) -> None:
    assert_effective("0.5.0", probe, instead(program_0_5_0))
