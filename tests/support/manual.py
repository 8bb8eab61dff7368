"""The commands of the manual, for tests that run them as they are printed."""

import re

from support.server import ROOT


def block_of(page: str, words: str) -> str:
    """Returns the only block of code with these words. `page` is a path below docs/."""
    blocks: list[str] = re.findall(r"(?ms)^```\w+\n(.*?)^```$", (ROOT / "docs" / page).read_text("utf-8"))
    [found] = [one for one in blocks if words in one]
    return found
