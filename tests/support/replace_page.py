"""The commands and the Compose file of the page "Replace Redis"."""

import re

from support.server import ROOT

PAGE = ROOT / "docs/use/replace-redis.md"
PASSWORD = "kept-from-Redis"


def block(words: str) -> str:
    """The only block of code with these words."""
    blocks = re.findall(r"^```\w+\n(.*?)^```$", PAGE.read_text("utf-8"), re.MULTILINE | re.DOTALL)
    [found] = [one for one in blocks if words in one]
    return found


def span(beginning: str) -> str:
    """The only code within a sentence that begins so."""
    [found] = re.findall(rf"`({re.escape(beginning)}[^`\n]*)`", PAGE.read_text("utf-8"))
    return found
